import { randomBytes } from "node:crypto";
import type { RequestListener } from "node:http";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { MAX_HEAD_BYTES } from "../../../src/proxy/http1-parser/request-head.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { echoRequestAsJson, sendRequestTo } from "../../support/proxy/http-client.ts";
import { echoHttp2, Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";
import { startRawEndpoint } from "../../support/proxy/raw-endpoint.ts";

/** Tests clients and services that use different HTTP versions. */

async function proxyTo(port: number, protocol: "http1" | "http2"): Promise<TestProxy> {
  return startProxy([endpointAtPort("orders-0", port, undefined, protocol)]);
}

/** Returns an HTTP/2 client that reaches an HTTP/1.1 service through a proxy. */
async function newToOld(listener: RequestListener): Promise<Http2Client> {
  const { port } = await startServer(listener);
  return new Http2Client(await proxyTo(port, "http1"));
}

/** Starts a proxy in front of an HTTP/2 service, for use by HTTP/1.1 clients. */
async function oldToNew(listener: Parameters<typeof startHttp2Server>[0]): Promise<TestProxy> {
  const { port } = await startHttp2Server(listener);
  return proxyTo(port, "http2");
}

test("HTTP/2 to HTTP/1.1: the service receives an ordinary HTTP/1.1 request without pseudo-headers", async () => {
  const client = await newToOld(echoRequestAsJson);
  const { status, body } = await client.ask({ path: "/a?b=c", headers: { cookie: "a=1; b=2" } });
  expect(status).toBe(200);
  const { headers, ...rest } = JSON.parse(body);
  expect(rest).toEqual({ method: "GET", url: "/a?b=c", body: "" });
  expect(headers).toMatchObject({
    host: "orders.weir",
    cookie: "a=1; b=2",
    "x-forwarded-for": "127.0.0.1",
  });
  expect(Object.keys(headers).filter((name) => name.startsWith(":"))).toEqual([]);
});

test.each([
  { body: "short", length: "5" },
  { body: randomBytes(500_000).toString("hex"), length: "1000000" },
  { body: randomBytes(500_000).toString("hex"), length: undefined },
])("HTTP/2 to HTTP/1.1: a body with length $length arrives whole", async ({ body, length }) => {
  const client = await newToOld((request, response) => void request.pipe(response));
  const headers = length === undefined ? {} : { "content-length": length };
  const answer = await client.ask({ method: "POST", headers, body });
  expect(answer.status).toBe(200);
  expect(answer.body === body).toBe(true);
});

test.each([
  { method: "HEAD", status: 200, headers: { "content-length": "1234" } },
  { method: "GET", status: 204, headers: {} },
  { method: "GET", status: 304, headers: { etag: '"a"' } },
])("HTTP/2 to HTTP/1.1: a $method request's $status response has no body", async (wanted) => {
  const client = await newToOld((_request, response) => {
    response.writeHead(wanted.status, wanted.headers);
    response.end();
  });
  const { method, status, headers } = wanted;
  const answer = await client.ask({ method });
  expect(answer).toMatchObject({ status, headers, body: "" });
  // HTTP/2 forbids these headers, and clients reject a response that contains them.
  for (const name of ["connection", "keep-alive", "transfer-encoding"])
    expect(answer.headers).not.toHaveProperty(name);
});

test("HTTP/2 to HTTP/1.1: trailers follow the body", async () => {
  const client = await newToOld((_request, response) => {
    response.writeHead(200, { trailer: "x-sum" });
    response.write("text");
    response.addTrailers({ "x-sum": "42" });
    response.end();
  });
  expect(await client.ask()).toMatchObject({ body: "text", trailers: { "x-sum": "42" } });
});

test("HTTP/2 to HTTP/1.1: a response head of the maximum size reaches the client", async () => {
  const value = "a".repeat(MAX_HEAD_BYTES - "HTTP/1.1 200 OK\r\nx: ".length);
  const client = await newToOld(({ socket }) => {
    // The body has no declared length, so the agent must add a header, although the headers are at the size limit.
    socket.end(`HTTP/1.1 200 OK\r\nx: ${value}\r\n\r\ntext`);
  });
  const { headers, body } = await client.ask();
  expect(headers["x"] === value).toBe(true);
  expect(body).toBe("text");
});

test("HTTP/2 to HTTP/1.1: an early response ends the unfinished request", async () => {
  // Unlike Node's server, this endpoint keeps the connection open and waits for the rest of the body.
  const { port } = await startRawEndpoint((socket, text) => {
    if (text.endsWith("\r\n\r\n"))
      socket.write("HTTP/1.1 413 No\r\ncontent-length: 8\r\n\r\ntoo much");
  });
  const settings = { requestTimeoutMs: 600_000 };
  const proxy = await startProxy([endpointAtPort("orders-0", port)], { settings });
  const upload = new Http2Client(proxy).start({ method: "POST" });
  expect(Buffer.concat(await upload.toArray()).toString()).toBe("too much");
  await waitUntil("nothing is in flight", () => proxy.path.inFlight === 0);
});

test("HTTP/2 to HTTP/1.1: failed requests leak no timers", async () => {
  const client = await newToOld(({ socket }) => void socket.destroy());
  const timers = () => process.getActiveResourcesInfo().filter((name) => name === "Timeout").length;
  const before = timers();
  for (let count = 0; count < 50; count++) {
    expect((await client.ask({ method: "POST", body: "text" })).status).toBe(502);
  }
  expect(timers()).toBeLessThan(before + 25);
});

test("HTTP/1.1 to HTTP/2: the service receives an ordinary HTTP/2 request without hop-by-hop headers", async () => {
  const proxy = await oldToNew(echoHttp2);
  const { status, body } = await sendRequestTo(proxy, {
    path: "/a?b=c",
    headers: { "X-Mixed-Case": "Kept As It Is", connection: "x-private", "x-private": "1" },
  });
  expect(status).toBe(200);
  const { headers, ...rest } = JSON.parse(body);
  expect(rest).toEqual({ method: "GET", url: "/a?b=c", trailers: {}, body: "" });
  expect(headers).toMatchObject({
    ":authority": "orders.weir",
    ":scheme": "http",
    "x-mixed-case": "Kept As It Is",
    "x-forwarded-for": "127.0.0.1",
  });
  for (const name of ["connection", "x-private", "transfer-encoding"])
    expect(headers).not.toHaveProperty(name);
});

test.each([
  { body: "short", headers: {} },
  { body: randomBytes(500_000).toString("hex"), headers: {} },
  { body: randomBytes(500_000).toString("hex"), headers: { "transfer-encoding": "chunked" } },
])("HTTP/1.1 to HTTP/2: a body with $headers arrives whole", async ({ body, headers }) => {
  const proxy = await oldToNew((request, response) => void request.pipe(response));
  const answer = await sendRequestTo(proxy, { method: "POST", headers, body });
  expect(answer.status).toBe(200);
  expect(answer.body === body).toBe(true);
});

test.each([
  { method: "HEAD", status: 200, headers: { "content-length": "1234" } },
  { method: "GET", status: 204, headers: {} },
  { method: "GET", status: 304, headers: { etag: '"a"' } },
])("HTTP/1.1 to HTTP/2: a $method request's $status response has no body", async (wanted) => {
  const proxy = await oldToNew((_request, response) => {
    response.writeHead(wanted.status, wanted.headers);
    response.end();
  });
  const { method, status, headers } = wanted;
  expect(await sendRequestTo(proxy, { method })).toMatchObject({ status, headers, body: "" });
});

test("HTTP/1.1 to HTTP/2: trailers follow the body", async () => {
  const proxy = await oldToNew((_request, response) => {
    response.addTrailers({ "x-sum": "42" });
    response.end("text");
  });
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { host: "orders.weir", te: "trailers" };
    const request = httpRequest({ port: proxy.port, host: "127.0.0.1", headers, agent: false });
    request.on("response", resolve).on("error", reject).end();
  });
  expect(Buffer.concat(await response.toArray()).toString()).toBe("text");
  expect(response.trailers).toEqual({ "x-sum": "42" });
});

test("a service registered with the wrong HTTP version causes an error that explains the mismatch", async () => {
  const old = await startServer(echoRequestAsJson);
  const grpc = { method: "POST", headers: { "content-type": "application/grpc" } };
  const { headers } = await new Http2Client(await proxyTo(old.port, "http1")).ask(grpc);
  expect(headers["grpc-message"]).toContain("it speaks HTTP/1.1 on this port, and no HTTP/2");
  const { port } = await startHttp2Server(echoHttp2);
  expect((await sendRequestTo(await proxyTo(port, "http1"))).body).toContain(
    "with protocol: grpc, or http2",
  );
});

test("HTTP/1.1 to HTTP/2: the client's connection stays usable after a response to an unfinished request", async () => {
  const proxy = await oldToNew(({ url }, response) => void response.end(`got ${url}`));
  const socket = connect(proxy.port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  let received = "";
  socket.on("data", (piece: Buffer) => {
    received += piece;
  });
  socket.write("POST /a HTTP/1.1\r\nhost: orders.weir\r\ncontent-length: 1\r\n\r\n");
  await waitUntil("the first is answered", () => received.endsWith("0\r\n\r\n"));
  socket.write("xGET /b HTTP/1.1\r\nhost: orders.weir\r\n\r\n");
  await waitUntil("the second is answered", () => received.includes("got /b"));
  expect(received.match(/200 OK/g)).toHaveLength(2);
});
