import { once } from "node:events";
import { Agent, request as httpRequest } from "node:http";
import { connect, type Socket } from "node:net";
import { expect, test } from "vitest";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

/** A shutdown grace period far longer than any request here. No test should have to wait it out. */
const GRACE_MS = 20_000;

/** The number of clients. Each client sends requests back to back on its own keep-alive connection. */
const CLIENT_COUNT = 8;

async function proxyTo(port: number, listen?: string, takeOver = false): Promise<TestProxy> {
  return startProxy([endpointAtPort("orders-0", port)], {
    ...(listen === undefined ? {} : { listen }),
    takeOver,
  });
}

async function server(): Promise<number> {
  return (await startServer((_request, response) => response.end("ok"))).port;
}

function ask(port: number, agent: Agent): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = httpRequest({ agent, port, headers: { host: "orders.weir" } });
    request.on("error", reject);
    request.on("response", (response) => {
      response.resume();
      response.on("error", reject);
      response.on("end", () => resolve(response.headers.connection ?? ""));
    });
    request.end();
  });
}

test.runIf(IS_LINUX)(
  "a new proxy takes over the port without losing a keep-alive request",
  async () => {
    const endpoint = await server();
    const former = await proxyTo(endpoint);
    const count = { former: 0, total: 0 };
    let isRunning = true;
    const client = async (): Promise<void> => {
      const agent = new Agent({ keepAlive: true, maxSockets: 1 });
      while (isRunning) {
        await ask(former.port, agent);
        count.total += 1;
      }
      agent.destroy();
    };
    const clients = Array.from({ length: CLIENT_COUNT }, client);
    const reach = (total: number) => waitUntil(() => expect(count.total).toBeGreaterThan(total));
    await reach(200);
    const successor = await proxyTo(endpoint, former.address, true);
    await reach(count.total + 200);
    const stopped = former.listener.stop(GRACE_MS);
    await stopped;
    const served = former.accessLines.length;
    await reach(count.total + 200);
    isRunning = false;
    // This rejects if any client's request has failed.
    await Promise.all(clients);
    expect(former.accessLines.length).toBe(served);
    expect(successor.accessLines.length).toBeGreaterThan(100);
  },
);

test("a stopping listener finishes in-flight requests and responds with Connection: close", async () => {
  const waiting: (() => void)[] = [];
  let arrive = (): void => {};
  const arrived = new Promise<void>((resolve) => {
    arrive = resolve;
  });
  const slow = await startServer((_request, response) => {
    waiting.push(() => response.end("late"));
    arrive();
  });
  const proxy = await proxyTo(slow.port);
  const agent = new Agent({ keepAlive: true });
  const answer = ask(proxy.port, agent);
  await arrived;
  const stopped = proxy.listener.stop(GRACE_MS);
  for (const finish of waiting) finish();
  expect(await answer).toBe("close");
  await stopped;
  agent.destroy();
});

test("an idle connection can send one more request during the agent's shutdown", async () => {
  const proxy = await proxyTo(await server());
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  expect(await ask(proxy.port, agent)).toBe("keep-alive");
  const stopped = proxy.listener.stop(GRACE_MS);
  expect(await ask(proxy.port, agent)).toBe("close");
  await stopped;
  agent.destroy();
});

test("a listener that stops without a replacement closes idle connections after a grace period", async () => {
  const proxy = await proxyTo(await server());
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  await ask(proxy.port, agent);
  const [socket] = Object.values(agent.freeSockets).flat();
  // The overall grace period exceeds the test's timeout, so only the idle grace period can close the socket.
  await Promise.all([proxy.listener.stop(3_600_000, 10), once(socket as Socket, "close")]);
  expect(Object.values(agent.freeSockets).flat()).toEqual([]);
  agent.destroy();
});

test.runIf(IS_LINUX)(
  "the error for a port in use names the port and suggests --take-over",
  async () => {
    const endpoint = await server();
    const first = await proxyTo(endpoint);
    const second = proxyTo(endpoint, first.address);
    await expect(second).rejects.toThrow(`port ${first.port}`);
    await expect(proxyTo(endpoint, first.address)).rejects.toThrow("--take-over");
  },
);

test.each([
  { listen: "nonsense", text: "HOST:PORT" },
  { listen: "127.0.0.1:70000", text: "HOST:PORT" },
  { listen: "192.0.2.1:15001", text: "does not have that address" },
])("listening on $listen fails with an error that contains $text", async ({ listen, text }) => {
  await expect(proxyTo(1, listen)).rejects.toThrow(text);
});

test("a client whose response completes during the agent's shutdown can send one more request on the connection", async () => {
  const waiting: (() => void)[] = [];
  const started = await startServer((request, response) => {
    if (request.url === "/next") response.end("next");
    else {
      // Sends the response head before the shutdown, so the head still announces keep-alive.
      response.write("begun");
      waiting.push(() => response.end());
    }
  });
  const proxy = await proxyTo(started.port);
  const socket = connect(proxy.port, "127.0.0.1").setEncoding("latin1");
  let received = "";
  socket.on("data", (text: string) => {
    received += text;
  });
  const get = (path: string) => socket.write(`GET ${path} HTTP/1.1\r\nHost: orders.weir\r\n\r\n`);
  get("/");
  await waitUntil(() => expect(received).toContain("begun"));
  const stopped = proxy.listener.stop(GRACE_MS, 10);
  await new Promise((resolve) => setTimeout(resolve, 100));
  for (const finish of waiting) finish();
  await waitUntil(() => expect(received).toContain("0\r\n\r\n"));
  get("/next");
  await waitUntil(() => expect(received).toContain("next"));
  await stopped;
});
