import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { ServiceSettings } from "../../../src/proxy/upstream/upstream-service.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

async function proxyTo(
  listener: Parameters<typeof startServer>[0],
  settings: Partial<ServiceSettings>,
): Promise<TestProxy> {
  const server = await startServer(listener);
  return startProxy([endpointAtPort("orders-0", server.port)], { settings });
}

const HEAD = "POST / HTTP/1.1\r\nHost: orders.weir\r\nConnection: close\r\n";

/** Uploads a body of `bytes` bytes by sending `piece` every `everyMs`. Resolves with the raw response. */
function drip(proxy: TestProxy, bytes: number, piece: string, everyMs: number): Promise<string> {
  const socket: Socket = connect(proxy.port, "127.0.0.1").setEncoding("latin1");
  let received = "";
  let left = bytes;
  socket.write(`${HEAD}Content-Length: ${bytes}\r\n\r\n`);
  const timer = setInterval(() => {
    if (left > 0 && socket.writable) socket.write(piece);
    left -= piece.length;
  }, everyMs);
  return new Promise((resolve, reject) => {
    socket.on("data", (text: string) => {
      received += text;
    });
    socket.on("error", reject);
    socket.on("close", () => {
      clearInterval(timer);
      resolve(received);
    });
  });
}

test("even a small upload may outlast the request timeout as long as it makes progress", async () => {
  const listener: Parameters<typeof startServer>[0] = (request, response) => {
    let bytes = 0;
    request.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
    });
    request.on("end", () => response.end(`got ${bytes}`));
  };
  const proxy = await proxyTo(listener, { requestTimeoutMs: 1_000 });
  expect(await drip(proxy, 30_000, "x".repeat(500), 30)).toMatch(/got 30000$/);
});

test("a very slow upload gets a 400 and does not count as an endpoint failure", async () => {
  const proxy = await proxyTo((request) => request.resume(), { requestTimeoutMs: 100 });
  expect(await drip(proxy, 5_000, "x", 20)).toMatch(/^HTTP\/1\.1 400 /);
  expect(proxy.service.stats).toMatchObject({ failed: 0, cancelled: 1 });
});

test("a response that stalls in the middle is aborted after the idle timeout", async () => {
  const proxy = await proxyTo(
    (_request, response) => {
      response.writeHead(200, { "content-length": "1000000" });
      response.write("x".repeat(50_000));
    },
    { idleTimeoutMs: 100 },
  );
  await expect(sendRequestTo(proxy)).rejects.toThrow("aborted");
  expect(proxy.accessLines).toContainEqual(expect.objectContaining({ flags: "UR", status: 200 }));
  await waitUntil(() => expect(proxy.path.inFlight).toBe(0));
});

test("a short response whose body outlasts the request timeout arrives complete", async () => {
  const proxy = await proxyTo(
    (_request, response) => {
      response.writeHead(200, { "content-length": "10" });
      response.write("first");
      setTimeout(() => response.end("later"), 1_500);
    },
    { requestTimeoutMs: 1_000 },
  );
  expect((await sendRequestTo(proxy)).body).toBe("firstlater");
});

test("open event streams do not use up the connection limit for other requests", async () => {
  let streamCount = 0;
  const proxy = await proxyTo(
    ({ url }, response) =>
      url === "/events"
        ? response
            .setHeader("Content-Type", "text/event-stream")
            .write(`data: ${++streamCount}\n\n`)
        : response.end("page"),
    { maxConnectionsPerEndpoint: 2, connectTimeoutMs: 20_000, retryAttempts: 0 },
  );
  for (let i = 0; i < 6; i++) {
    const socket = connect(proxy.port, "127.0.0.1").on("error", () => {});
    onTestFinished(() => void socket.resetAndDestroy());
    socket.write("GET /events HTTP/1.1\r\nHost: orders.weir\r\n\r\n");
  }
  await waitUntil(() => expect(streamCount).toBe(6));
  expect((await sendRequestTo(proxy)).body).toBe("page");
});
