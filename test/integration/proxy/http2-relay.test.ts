import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { echoHttp2, Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import {
  endpointAtPort,
  proxyToPorts,
  startProxy,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

/** Tests plain HTTP/2 (not gRPC) between HTTP/2 clients and services. */

type Listener = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

async function proxyTo(...listeners: readonly Listener[]): Promise<TestProxy> {
  const servers = await Promise.all(listeners.map((listener) => startHttp2Server(listener)));
  const ports = servers.map(({ port }) => port);
  return proxyToPorts(ports, {}, "http2");
}

test("an HTTP/2 request reaches its service with x-forwarded headers", async () => {
  const proxy = await proxyTo(echoHttp2);
  const answer = await new Http2Client(proxy).ask({
    path: "/a?b=c",
    headers: { accept: "text/x", "x-forwarded-for": "10.1.1.1", cookie: "a=1; b=2" },
  });
  expect(answer.status).toBe(200);
  expect(JSON.parse(answer.body)).toMatchObject({
    method: "GET",
    url: "/a?b=c",
    headers: {
      ":authority": "orders.weir",
      ":scheme": "http",
      accept: "text/x",
      cookie: "a=1; b=2",
      "x-forwarded-for": "10.1.1.1, 127.0.0.1",
      "x-forwarded-proto": "http",
      "x-forwarded-host": "orders.weir",
    },
  });
});

test("an upload may outlast the request timeout as long as it makes progress", async () => {
  const { port } = await startHttp2Server(echoHttp2);
  const endpoint = endpointAtPort("orders-0", port, undefined, "http2");
  const proxy = await startProxy([endpoint], { settings: { requestTimeoutMs: 1_000 } });
  const client = new Http2Client(proxy);
  const upload = client.start({ method: "POST" });
  for (let count = 0; count < 40; count++) {
    upload.write("x".repeat(1_000));
    await delay(50);
  }
  upload.end();
  const { body } = JSON.parse(Buffer.concat(await upload.toArray()).toString());
  expect(body.length).toBe(40_000);

  const stalled = client.start({ method: "POST" });
  stalled.write("x");
  const [headers] = await once(stalled, "response");
  expect(headers[":status"]).toBe(400);
});

test("a 4 MB body is relayed intact in both directions", async () => {
  const proxy = await proxyTo((request, response) => void request.pipe(response));
  const body = randomBytes(2 * 1024 * 1024).toString("hex");
  const answer = await new Http2Client(proxy).ask({ method: "POST", body });
  expect(answer.body === body).toBe(true);
});

test.each([
  { method: "HEAD", status: 200, headers: { "content-length": "1234" } },
  { method: "GET", status: 204, headers: {} },
  { method: "GET", status: 304, headers: { etag: '"a"' } },
  { method: "DELETE", status: 404, headers: { "x-empty": "" } },
])("a $method request's $status response has no body", async ({ method, status, headers }) => {
  const proxy = await proxyTo((_request, response) => {
    response.writeHead(status, headers);
    response.end();
  });
  const answer = await new Http2Client(proxy).ask({ method });
  expect(answer).toMatchObject({ status, headers, body: "" });
});

test("repeated headers are not merged, and trailers follow the body", async () => {
  const proxy = await proxyTo((_request, response) => {
    response.setHeader("set-cookie", ["a=1", "b=2"]);
    response.addTrailers({ "x-sum": "42" });
    response.end("text");
  });
  const answer = await new Http2Client(proxy).ask();
  expect(answer.headers["set-cookie"]).toEqual(["a=1", "b=2"]);
  expect(answer.body).toBe("text");
  expect(answer.trailers).toMatchObject({ "x-sum": "42" });
});

test("informational (1xx) responses are forwarded before the final response", async () => {
  const proxy = await proxyTo((_request, response) => {
    response.stream.additionalHeaders({ ":status": 103, link: "</a.css>; rel=preload" });
    response.end("text");
  });
  const stream = new Http2Client(proxy).start();
  stream.end();
  const early = once(stream, "headers");
  const [late] = await once(stream, "response");
  expect((await early)[0]).toMatchObject({ ":status": 103, link: "</a.css>; rel=preload" });
  expect(late).toMatchObject({ ":status": 200 });
  stream.resume();
});

test("requests of one connection go to all endpoints in turn", async () => {
  const named = (name: string): Listener => {
    return (_request, response) => response.end(name);
  };
  const client = new Http2Client(await proxyTo(named("a"), named("b"), named("c")));
  const answers = await Promise.all(Array.from({ length: 30 }, () => client.ask()));
  const bodies = answers.map(({ body }) => body).toSorted();
  expect(bodies.join("")).toBe("a".repeat(10) + "b".repeat(10) + "c".repeat(10));
});

test("a response stream that the service resets is also reset at the client", async () => {
  const proxy = await proxyTo((_request, response) => {
    response.write("half of it");
    setImmediate(() => response.stream.close(2));
  });
  const stream = new Http2Client(proxy).start();
  stream.end();
  await once(stream, "response");
  await expect(stream.toArray()).rejects.toThrow(/INTERNAL_ERROR/);
});

test("a request that the client cancels is aborted at the service", async () => {
  let [hasArrived, isAborted] = [false, false];
  const proxy = await proxyTo((request) => {
    hasArrived = true;
    request.on("aborted", () => {
      isAborted = true;
    });
    request.resume();
  });
  const stream = new Http2Client(proxy).start({ method: "POST" });
  stream.on("error", () => undefined);
  stream.write("the beginning");
  await waitUntil("it is under way", () => proxy.path.inFlight === 1);
  await waitUntil("the endpoint has it", () => hasArrived);
  stream.close(8);
  await waitUntil("nothing is in flight", () => proxy.path.inFlight === 0);
  await waitUntil("the service hears it", () => isAborted);
});

test("clients and services may use any HPACK table size", async () => {
  for (const headerTableSize of [0, 1_000, 4_096, 65_536]) {
    const settings = { headerTableSize };
    const { port } = await startHttp2Server(echoHttp2, settings);
    const proxy = await startProxy([endpointAtPort("orders-0", port, undefined, "http2")]);
    const client = new Http2Client(proxy, settings);
    for (let count = 0; count < 3; count++) expect((await client.ask()).status).toBe(200);
  }
});

test("a response that the client reads slowly does not block other streams on the connection", async () => {
  const long = "x".repeat(8 * 1024 * 1024);
  const proxy = await proxyTo((request, response) => {
    response.end(request.url === "/long" ? long : "short");
  });
  const client = new Http2Client(proxy);
  const slow = client.start({ path: "/long" });
  slow.end();
  await once(slow, "response");
  // The long response stays unread during these requests.
  for (let count = 0; count < 20; count++) expect((await client.ask()).body).toBe("short");
  const { length } = Buffer.concat(await slow.toArray());
  expect(length).toBe(long.length);
});

test("a response that the client never reads times out, and does not count as an endpoint failure", async () => {
  const { port } = await startHttp2Server((_request, response) => {
    response.end("x".repeat(8 * 1024 * 1024));
  });
  const orders = endpointAtPort("orders-0", port, undefined, "http2");
  const proxy = await startProxy([orders], { settings: { idleTimeoutMs: 200 } });
  const stream = new Http2Client(proxy).start();
  stream.on("error", () => undefined);
  stream.end();
  await waitUntil("it is given up", () => proxy.service.stats.cancelled === 1);
  expect(proxy.service.stats).toMatchObject({ failed: 0, inFlight: 0 });
});

test("an HTTP/2 request for an unknown host gets a 503 with an explanation", async () => {
  const client = new Http2Client(await proxyTo(echoHttp2));
  const answer = await client.ask({ headers: { ":authority": "nobody.weir" } });
  expect(answer).toMatchObject({ status: 503, headers: { "x-weir-reason": "NR" } });
  expect(answer.body).toContain("Service default/nobody is not known");
});

test("the error response to a HEAD request has no body", async () => {
  const client = new Http2Client(await proxyTo(echoHttp2));
  const asked = { method: "HEAD", headers: { ":authority": "nobody.weir" } };
  expect(await client.ask(asked)).toMatchObject({ status: 503, body: "" });
});

const hasCurl = await runCommand("curl", ["--version"]).then(
  (stdout) => stdout.includes("HTTP2"),
  () => false,
);

test.skipIf(!hasCurl)("curl can send GET, file upload and HEAD requests over HTTP/2", async () => {
  const proxy = await proxyTo(echoHttp2);
  const curl = async (...args: readonly string[]): Promise<string> => {
    const way = ["--connect-to", `orders.weir:80:${proxy.address}`, "http://orders.weir/a"];
    const plain = ["--silent", "--show-error", "--http2-prior-knowledge", "--noproxy", "*"];
    const stdout = await runCommand("curl", [...plain, ...args, ...way]);
    return stdout;
  };
  expect(JSON.parse(await curl())).toMatchObject({ method: "GET", url: "/a" });
  const file = join(scratchFolder(), "body");
  const body = randomBytes(100_000).toString("hex");
  writeFileSync(file, body);
  expect(JSON.parse(await curl("--data-binary", `@${file}`)).body === body).toBe(true);
  expect(await curl("--head")).toMatch(/^HTTP\/2 200/);
});

test("blocked response data is sent when the client increases its initial window size", async () => {
  const proxy = await proxyTo((_request, response) => void response.end("x".repeat(50_000)));
  const client = new Http2Client(proxy, { initialWindowSize: 0 });
  const streams = [client.start(), client.start()];
  for (const stream of streams) stream.end();
  await Promise.all(streams.map((stream) => once(stream, "response")));
  client.session.settings({ initialWindowSize: 1_000_000 });
  for (const stream of streams) {
    expect(Buffer.concat(await stream.toArray())).toHaveLength(50_000);
  }
});
