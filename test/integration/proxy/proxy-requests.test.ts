import { createServer, request as httpRequest } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { OutsideHosts } from "../../../src/proxy/request/outside-hosts.ts";
import { echoRequestAsJson, sendRequestTo } from "../../support/proxy/http-client.ts";
import {
  endpointAtPort,
  proxyToPorts,
  sendRaw,
  startProxy,
  startServer,
} from "../../support/proxy/proxy.ts";

async function server(listener: Parameters<typeof startServer>[0]): Promise<number> {
  return (await startServer(listener)).port;
}

test("an HTTP/1.1 request reaches its service with x-forwarded headers", async () => {
  const proxy = await proxyToPorts([await server(echoRequestAsJson)]);
  const { status, body } = await sendRequestTo(proxy, {
    path: "/a?b=c",
    headers: { accept: "text/x" },
  });
  expect(status).toBe(200);
  expect(JSON.parse(body)).toMatchObject({
    method: "GET",
    url: "/a?b=c",
    headers: {
      host: "orders.weir",
      accept: "text/x",
      "x-forwarded-for": "127.0.0.1",
      "x-forwarded-proto": "http",
      "x-forwarded-host": "orders.weir",
    },
  });
  // The agent does not start a trace.
  expect(body).not.toContain("traceparent");
});

test("the proxy extends a request's forwarding headers and strips its hop-by-hop headers", async () => {
  const proxy = await proxyToPorts([await server(echoRequestAsJson)]);
  const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00";
  const { body } = await sendRequestTo(proxy, {
    headers: {
      "x-forwarded-for": "10.1.1.1",
      "x-forwarded-proto": "https",
      "x-forwarded-host": "shop.example",
      traceparent,
      tracestate: "a=b",
      connection: "x-private, close",
      "x-private": "1",
      "proxy-authorization": "secret",
      te: "gzip",
      "keep-alive": "timeout=5",
    },
  });
  const { headers } = JSON.parse(body);
  expect(headers).toMatchObject({
    "x-forwarded-for": "10.1.1.1, 127.0.0.1",
    "x-forwarded-proto": "https",
    "x-forwarded-host": "shop.example",
    traceparent,
    tracestate: "a=b",
  });
  for (const name of ["x-private", "proxy-authorization", "te", "keep-alive"]) {
    expect(headers).not.toHaveProperty(name);
  }
});

test("the proxy strips a response's hop-by-hop headers and keeps repeated headers", async () => {
  const port = await server((_request, response) => {
    response.writeHead(200, [
      ["Set-Cookie", "a=1"],
      ["Set-Cookie", "b=2"],
      ["Connection", "x-private, keep-alive"],
      ["X-Private", "1"],
      ["Proxy-Authenticate", "Basic"],
      ["X-Kept", "yes"],
    ]);
    response.end("ok");
  });
  const { headers } = await sendRequestTo(await proxyToPorts([port]));
  expect(headers["set-cookie"]).toEqual(["a=1", "b=2"]);
  expect(headers["x-kept"]).toBe("yes");
  expect(headers).not.toHaveProperty("x-private");
  expect(headers).not.toHaveProperty("proxy-authenticate");
});

test.each([
  { method: "POST", body: "small" },
  { method: "PUT", body: "x".repeat(300_000) },
  { method: "PATCH", body: "" },
  { method: "DELETE", body: "with a body" },
  { method: "GET", body: "with a body" },
])("the body of a $method request is forwarded", async ({ method, body }) => {
  const proxy = await proxyToPorts([await server(echoRequestAsJson)]);
  const headers = { "content-length": String(body.length) };
  const answer = await sendRequestTo(proxy, { method, body, headers });
  expect(JSON.parse(answer.body)).toMatchObject({ method, body });
});

test("a small binary response is forwarded byte for byte", async () => {
  const bytes = Buffer.from(Array.from({ length: 1_024 }, (_, i) => i & 255));
  const port = await server((_request, response) => response.end(bytes));
  const proxy = await proxyToPorts([port]);
  const received = await sendRaw(
    proxy.port,
    "GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: close\r\n\r\n",
  );
  expect(received.slice(received.indexOf("\r\n\r\n") + 4)).toBe(bytes.toString("latin1"));
  expect(received).toContain("Content-Length: 1024");
});

test("a chunked request is forwarded as a single request", async () => {
  const proxy = await proxyToPorts([await server(echoRequestAsJson)]);
  const headers = { "transfer-encoding": "chunked" };
  const answer = await sendRequestTo(proxy, { method: "POST", body: "in chunks", headers });
  expect(JSON.parse(answer.body)).toMatchObject({ body: "in chunks" });
});

test("HEAD, 204 and 304 have no body and keep the connection usable", async () => {
  const port = await server((request, response) => {
    if (request.url === "/204") response.writeHead(204).end();
    else if (request.url === "/304") response.writeHead(304, { etag: '"x"' }).end();
    else response.writeHead(200, { "content-length": "1000" }).end("x".repeat(1_000));
  });
  const proxy = await proxyToPorts([port]);
  const line = (method: string, path: string, rest = "") =>
    `${method} ${path} HTTP/1.1\r\nHost: orders.weir\r\n${rest}\r\n`;
  const received = await sendRaw(
    proxy.port,
    line("HEAD", "/") +
      line("GET", "/204") +
      line("GET", "/304") +
      line("HEAD", "/", "Connection: close\r\n"),
  );
  expect(received.match(/HTTP\/1\.1 \d{3}/g)).toEqual([
    "HTTP/1.1 200",
    "HTTP/1.1 204",
    "HTTP/1.1 304",
    "HTTP/1.1 200",
  ]);
  expect(received).not.toContain("xxx");
  expect(received.match(/content-length: 1000/gi)).toHaveLength(2);
});

test("an absolute-form target, as sent by http_proxy clients, overrides the Host header for routing", async () => {
  const proxy = await proxyToPorts([await server(echoRequestAsJson)]);
  const path = "http://orders.weir/x?y";
  const { body } = await sendRequestTo(proxy, { path, headers: { host: "elsewhere.weir" } });
  expect(JSON.parse(body)).toMatchObject({ url: "/x?y", headers: { host: "orders.weir" } });
});

test.each([
  ["shop.example.com", "shop.example.com"],
  ["127.0.0.1:15001", "orders"],
])(
  "in a pod, a request for http://orders/ with the Host header %s arrives with %s",
  async (host, expected) => {
    const serviceOf = (service: string) => ({ namespace: "default", service });
    const undeclared = { isInPod: true, isService: () => true, serviceOf } as never;
    const handler = { outside: new OutsideHosts(), undeclared };
    const proxy = await proxyToPorts([await server(echoRequestAsJson)], { handler });
    const { body } = await sendRequestTo(proxy, { path: "http://orders/", headers: { host } });
    expect(JSON.parse(body)).toMatchObject({ headers: { host: expected } });
  },
);

test("a request is routed to a service by its path prefix", async () => {
  const route = { pathPrefix: "/api", namespace: "default", service: "orders", stripPrefix: true };
  const proxy = await proxyToPorts([await server(echoRequestAsJson)], { routes: [route] });
  const { body } = await sendRequestTo(proxy, { path: "/api/x", headers: { host: "localhost" } });
  expect(JSON.parse(body)).toMatchObject({ url: "/x", headers: { host: "localhost" } });
});

test("a path prefix route rejects a foreign Host (DNS rebinding) with a 403 that names routeHosts", async () => {
  const route = { pathPrefix: "/api", namespace: "default", service: "orders", stripPrefix: true };
  const proxy = await proxyToPorts([await server(echoRequestAsJson)], { routes: [route] });
  const headers = { host: `page.example:${proxy.port}` };
  const answer = await sendRequestTo(proxy, { path: "/api/x", headers });
  expect(answer.status).toBe(403);
  expect(answer.body).toContain('routeHosts: ["page.example"]');
  expect(proxy.service.stats.begun).toBe(0);
});

test("requests are balanced individually across endpoints", async () => {
  const ports = await Promise.all(
    ["a", "b", "c"].map((name) => server((_request, response) => response.end(name))),
  );
  const proxy = await proxyToPorts(ports);
  const bodies: string[] = [];
  for (let i = 0; i < 6; i++) bodies.push((await sendRequestTo(proxy)).body);
  expect(bodies.sort().join("")).toBe("aabbcc");
});

test("a client that sends Expect: 100-continue gets 100 Continue, and its body is forwarded", async () => {
  const proxy = await proxyToPorts([await server(echoRequestAsJson)]);
  const answer = await new Promise<string>((resolve, reject) => {
    const request = httpRequest({
      port: proxy.port,
      method: "POST",
      headers: { host: "orders.weir", expect: "100-continue", "content-length": "5" },
    });
    request.on("error", reject);
    request.on("continue", () => request.end("hello"));
    request.on("response", (response) => {
      response.setEncoding("utf8").on("data", resolve);
    });
    request.flushHeaders();
  });
  expect(JSON.parse(answer)).toMatchObject({ body: "hello" });
});

test("Expect: 100-continue for an unknown service is rejected without waiting for the body", async () => {
  const proxy = await proxyToPorts([]);
  const received = await sendRaw(
    proxy.port,
    "POST / HTTP/1.1\r\nHost: nobody.weir\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n",
  );
  expect(received).toMatch(/^HTTP\/1\.1 503 /);
  expect(received.toLowerCase()).toContain("connection: close");
});

test.each([
  { host: "nobody.weir", status: 503, reason: "NR", text: "weir register nobody" },
  { host: "example.com", status: 404, reason: "NR", text: "pathPrefix" },
  { host: "orders.weir", status: 503, reason: "UH", text: "default/orders has no endpoints" },
])(
  "a request to $host, which has no endpoints, gets a $status with an explanation",
  async (expected) => {
    const proxy = await proxyToPorts([]);
    const { status, headers, body } = await sendRequestTo(proxy, {
      headers: { host: expected.host },
    });
    expect(status).toBe(expected.status);
    expect(headers["x-weir-reason"]).toBe(expected.reason);
    expect(body).toContain(expected.text);
  },
);

test("the proxy reaches an endpoint on a Unix socket", async () => {
  const socketPath = `/tmp/weir-proxy-${process.pid}.sock`;
  const unix = createServer(echoRequestAsJson);
  await new Promise<void>((resolve) => unix.listen(socketPath, resolve));
  onTestFinished(() => void unix.close());
  const proxy = await startProxy([endpointAtPort("u", 0, { kind: "unix", value: socketPath })]);
  expect((await sendRequestTo(proxy)).status).toBe(200);
});

test("the proxy reaches an endpoint whose address is a host name", async () => {
  const port = await server(echoRequestAsJson);
  const proxy = await startProxy([
    endpointAtPort("h", port, { kind: "hostname", value: "localhost" }),
  ]);
  expect((await sendRequestTo(proxy)).status).toBe(200);
});

test("retiring an endpoint lets its in-flight request finish and closes its idle connections", async () => {
  let finish = (): void => {};
  const arrived = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const waiting: (() => void)[] = [];
  const started = await startServer((request, response) => {
    if (request.url === "/fast") {
      response.end("fast");
      return;
    }
    waiting.push(() => response.end("slow"));
    finish();
  });
  const proxy = await proxyToPorts([started.port]);
  await sendRequestTo(proxy, { path: "/fast" });
  const slow = sendRequestTo(proxy, { path: "/slow" });
  await arrived;
  proxy.retire("orders-0");
  expect(proxy.pools.http1.size).toBe(0);
  for (const answer of waiting) answer();
  expect((await slow).body).toBe("slow");
  // The server's close completes only if the proxy has closed all its connections.
  await new Promise<void>((resolve) => started.server.close(() => resolve()));
  expect((await sendRequestTo(proxy)).status).toBe(502);
});
