import { request as httpRequest } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  closedPort,
  proxyToPorts,
  sendRaw,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

async function echoServer(): Promise<number> {
  const { server, port } = await startServer((_request, response) => response.end("plain"));
  const sockets = new WebSocketServer({ server });
  sockets.on("connection", (socket) => {
    socket.on("message", (data, isBinary) => socket.send(data, { binary: isBinary }));
  });
  onTestFinished(() => {
    for (const socket of sockets.clients) socket.terminate();
  });
  return port;
}

function open(proxy: TestProxy): WebSocket {
  return new WebSocket(`ws://${proxy.address}/chat`, { headers: { host: "orders.weir" } });
}

function once<T>(socket: WebSocket, event: string): Promise<T> {
  return new Promise((resolve, reject) => {
    socket.once(event, resolve);
    if (event !== "error") socket.once("error", reject);
  });
}

test("a WebSocket carries messages both ways and counts as in flight until it closes", async () => {
  const proxy = await proxyToPorts([await echoServer()]);
  const socket = open(proxy);
  await once(socket, "open");
  const inFlight = () => proxy.service.inFlightOf("orders-0", "orders-0-run");
  expect(inFlight()).toBe(1);
  for (const text of ["short", "x".repeat(200_000)]) {
    const message = once<Buffer>(socket, "message");
    socket.send(text);
    expect((await message).toString()).toBe(text);
  }
  expect(inFlight()).toBe(1);
  const closed = once(socket, "close");
  socket.close();
  await closed;
  await waitUntil(() => expect(inFlight()).toBe(0));
  expect(proxy.path.inFlight).toBe(0);
  expect(proxy.accessLines).toContainEqual(
    expect.objectContaining({ status: 101, path: "/chat", endpoint: "orders-0", flags: "" }),
  );
});

test("a WebSocket upgrade is retried on another endpoint if the connection is refused", async () => {
  const proxy = await proxyToPorts([await closedPort(), await echoServer()]);
  for (let i = 0; i < 2; i++) {
    const socket = open(proxy);
    await once(socket, "open");
    socket.terminate();
  }
  expect(proxy.service.stats.retries).toBeGreaterThan(0);
});

test("a WebSocket upgrade gets a 502 with a reason if no endpoint accepts the connection", async () => {
  const proxy = await proxyToPorts([await closedPort()]);
  const answer = await new Promise<{ status: number; reason: unknown }>((resolve) => {
    open(proxy)
      .on("unexpected-response", (request, response) => {
        const reason = response.headers["x-weir-reason"];
        resolve({ status: response.statusCode ?? 0, reason });
        request.destroy();
      })
      .on("error", () => {});
  });
  expect(answer).toEqual({ status: 502, reason: "UF" });
});

test("after a rejected upgrade, the following bytes are parsed as a new request", async () => {
  const paths: string[] = [];
  const { port } = await startServer((request, response) => {
    paths.push(request.url ?? "");
    response.writeHead(403, { "x-why": "no" }).end("declined");
  });
  const proxy = await proxyToPorts([port]);
  const received = await sendRaw(
    proxy.port,
    "GET /chat HTTP/1.1\r\nHost: orders.weir\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n" +
      "GET /behind HTTP/1.1\r\nHost: unknown.weir\r\nConnection: close\r\n\r\n",
  );
  expect(received).toMatch(/^HTTP\/1\.1 403 /);
  expect(received).toContain("x-why: no");
  expect(received).toContain("declined");
  // The second request is routed by its own Host header, not sent on the first request's upstream connection.
  expect(received).toContain("Service default/unknown is not known");
  expect(paths).toEqual(["/chat"]);
});

test("an h2c upgrade offer is ignored", async () => {
  const proxy = await proxyToPorts([await echoServer()]);
  const status = await new Promise((resolve, reject) => {
    const headers = {
      host: "orders.weir",
      connection: "Upgrade, HTTP2-Settings",
      upgrade: "h2c",
      "http2-settings": "AAMAAABkAARAAAAAAAIAAAAA",
    };
    httpRequest({ port: proxy.port, headers }, (response) => resolve(response.statusCode))
      .on("error", reject)
      .end();
  });
  expect(status).toBe(200);
});

test("an upgrade request that the endpoint never answers gets a 504", async () => {
  const { server, port } = await startServer(() => {});
  server.on("upgrade", (_request, socket) => {
    onTestFinished(() => void socket.destroy());
  });
  const proxy = await proxyToPorts([port], { settings: { requestTimeoutMs: 50 } });
  const received = await sendRaw(
    proxy.port,
    "GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: Upgrade, close\r\nUpgrade: x\r\n\r\n",
  );
  expect(received).toMatch(/^HTTP\/1\.1 504 /);
  expect(proxy.path.inFlight).toBe(0);
});

test("the client's WebSocket closes when the endpoint drops the connection", async () => {
  const { server, port } = await startServer(() => {});
  const sockets = new WebSocketServer({ server });
  sockets.on("connection", (socket) => socket.terminate());
  const proxy = await proxyToPorts([port]);
  const socket = open(proxy);
  await once(socket, "close");
  await waitUntil(() => expect(proxy.path.inFlight).toBe(0));
});

test("open WebSockets do not use up the connection limit for requests", async () => {
  const settings = { maxConnectionsPerEndpoint: 2, retryAttempts: 0, connectTimeoutMs: 10_000 };
  const proxy = await proxyToPorts([await echoServer()], { settings });
  // Opens more WebSockets than the limit, so that some wait for a connection while others are upgraded.
  const sockets = Array.from({ length: 6 }, () => open(proxy));
  await Promise.all(sockets.map((socket) => once(socket, "open")));
  const request = "GET / HTTP/1.1\r\nhost: orders.weir\r\nconnection: close\r\n\r\n";
  expect(await sendRaw(proxy.port, request)).toMatch(/^HTTP\/1.1 200 .*plain$/s);
  for (const socket of sockets) socket.close();
  await waitUntil(() => expect(proxy.path.inFlight).toBe(0));
});
