import { request as httpRequest } from "node:http";
import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { echoRequestAsJson, sendRequestTo } from "../../support/proxy/http-client.ts";
import { closedPort, proxyToPorts, sendRaw, startServer } from "../../support/proxy/proxy.ts";

async function server(listener: Parameters<typeof startServer>[0]): Promise<number> {
  return (await startServer(listener)).port;
}

test("a refused connection is retried on another endpoint, for any method", async () => {
  const dead = await closedPort();
  const alive = await server(echoRequestAsJson);
  const proxy = await proxyToPorts([dead, alive]);
  for (let i = 0; i < 4; i++) {
    const { status } = await sendRequestTo(proxy, { method: "POST", body: "once" });
    expect(status).toBe(200);
  }
  expect(proxy.service.stats.retries).toBeGreaterThan(0);
  expect(proxy.accessLines).toContainEqual(expect.objectContaining({ attempts: 2, flags: "RX" }));
});

test("with retries disabled, a refused connection yields a 502 that names the endpoint", async () => {
  const dead = await closedPort();
  const proxy = await proxyToPorts([dead], { settings: { retryAttempts: 0 } });
  const { status, headers, body } = await sendRequestTo(proxy);
  expect(status).toBe(502);
  expect(headers["x-weir-reason"]).toBe("UF");
  expect(body).toContain(`orders-0 at 127.0.0.1:${dead}`);
  expect(body).toContain("ECONNREFUSED");
  expect(proxy.service.stats.retries).toBe(0);
});

test("if all attempts fail, the 502 response lists every endpoint that was tried", async () => {
  const ports = [await closedPort(), await closedPort(), await closedPort()];
  const { status, body } = await sendRequestTo(await proxyToPorts(ports));
  expect(status).toBe(502);
  expect(body).toContain("after 3 attempts");
  for (const port of ports) expect(body).toContain(`:${port}`);
});

test.each([
  { method: "GET", status: 200 },
  { method: "PUT", status: 200 },
  { method: "POST", status: 502 },
  { method: "PATCH", status: 502 },
])(
  "after the endpoint resets the connection, a $method request gets the status $status",
  async ({ method, status }) => {
    const cutting = await server((request) => request.socket.destroy());
    const proxy = await proxyToPorts([cutting, await server(echoRequestAsJson)]);
    const statuses = [
      await sendRequestTo(proxy, { method }),
      await sendRequestTo(proxy, { method }),
    ].map((answer) => answer.status);
    expect(statuses.sort()).toEqual([200, status]);
  },
);

test("a small response that is truncated is retried on another endpoint", async () => {
  const breaking = await server((_request, response) => {
    response.writeHead(200, { "content-length": "100" });
    response.write("only half");
    setImmediate(() => response.destroy());
  });
  const proxy = await proxyToPorts([breaking, await server(echoRequestAsJson)]);
  const answers = [await sendRequestTo(proxy), await sendRequestTo(proxy)];
  expect(answers.map(({ status }) => status)).toEqual([200, 200]);
  expect(proxy.service.stats.retries).toBeGreaterThan(0);
});

test("a large response that the endpoint aborts is aborted at the client without a retry", async () => {
  const breaking = await server((_request, response) => {
    response.writeHead(200, { "content-length": "1000000" });
    response.write("x".repeat(50_000), () => response.destroy());
  });
  const proxy = await proxyToPorts([breaking]);
  await expect(sendRequestTo(proxy)).rejects.toThrow("aborted");
  expect(proxy.service.stats).toMatchObject({ failed: 1, retries: 0 });
});

test("an endpoint that does not respond yields a 504", async () => {
  const silent = await server(() => {});
  const proxy = await proxyToPorts([silent], { settings: { requestTimeoutMs: 50 } });
  const { status, headers } = await sendRequestTo(proxy);
  expect(status).toBe(504);
  expect(headers["x-weir-reason"]).toBe("UT");
  expect(proxy.service.inFlightOf("orders-0", "orders-0-run")).toBe(0);
});

test("an endpoint that does not speak HTTP yields a 502", async () => {
  const port = await server((request) => request.socket.end("SSH-2.0-x\r\n"));
  const { status, headers } = await sendRequestTo(await proxyToPorts([port]));
  expect(status).toBe(502);
  expect(headers["x-weir-reason"]).toBe("UP");
});

test.each([
  ["PUT", 408],
  // Chromium repeats a request after a 408, and the instance has read the start of this one.
  ["POST", 400],
])(
  "an incomplete %s body yields a %i and does not count as an endpoint failure",
  async (method, status) => {
    const proxy = await proxyToPorts([await server(echoRequestAsJson)], {
      settings: { requestTimeoutMs: 50 },
    });
    const head = `${method} / HTTP/1.1\r\nHost: orders.weir\r\nConnection: close\r\n`;
    const received = await sendRaw(proxy.port, `${head}Content-Length: 10\r\n\r\nhalf`);
    expect(received).toMatch(new RegExp(`^HTTP/1.1 ${status} .*x-weir-reason: DT`, "is"));
    expect(proxy.service.stats).toMatchObject({ failed: 0, cancelled: 1 });
  },
);

test("a request above the in-flight limit gets a 503", async () => {
  let release = (): void => {};
  const arrived = new Promise<void>((resolve) => {
    release = resolve;
  });
  const waiting: (() => void)[] = [];
  const port = await server((_request, response) => {
    waiting.push(() => response.end("late"));
    release();
  });
  const proxy = await proxyToPorts([port], { maxInFlight: 1 });
  const first = sendRequestTo(proxy);
  await arrived;
  const second = await sendRequestTo(proxy);
  expect(second.status).toBe(503);
  expect(second.headers["x-weir-reason"]).toBe("UO");
  for (const answer of waiting) answer();
  expect((await first).body).toBe("late");
  expect(proxy.path.inFlight).toBe(0);
});

test("a client disconnect cancels the upstream request", async () => {
  let closed = (): void => {};
  const upstreamClosed = new Promise<void>((resolve) => {
    closed = resolve;
  });
  let arrive = (): void => {};
  const arrived = new Promise<void>((resolve) => {
    arrive = resolve;
  });
  const port = await server((request, response) => {
    response.on("close", closed);
    request.resume();
    arrive();
  });
  const proxy = await proxyToPorts([port]);
  const request = httpRequest({ port: proxy.port, headers: { host: "orders.weir" } });
  request.on("error", () => {});
  request.end();
  await arrived;
  request.destroy();
  await upstreamClosed;
  await waitUntil(() => expect(proxy.service.stats).toMatchObject({ cancelled: 1, failed: 0 }));
  expect(proxy.accessLines).toContainEqual(expect.objectContaining({ flags: "DC", status: 0 }));
});
