import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { sendHttpRequest, unusedProxyAdvice } from "./http-request.ts";

const LIMITS = { timeoutMs: 30_000, maxBodyBytes: 100 };

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

test("a redirect is returned and not followed", async () => {
  const url = await serve((_, response) => response.writeHead(302, { location: "/b" }).end("b"));
  const { status, headers, body } = await sendHttpRequest(url, LIMITS);
  expect([status, headers.location, String(body)]).toEqual([302, "/b", "b"]);
});

test.each([
  ["plain", {}, Buffer.from("x".repeat(101))],
  ["compressed", { "content-encoding": "gzip" }, gzipSync("x".repeat(101))],
])(
  "a %s response body over the size limit fails the request, unless truncation is enabled",
  async (_, headers, body) => {
    const url = await serve((_, response) => response.writeHead(200, headers).end(body));
    await expect(sendHttpRequest(url, LIMITS)).rejects.toThrow(
      "the response has more than 100 bytes",
    );
    const truncated = await sendHttpRequest(url, { ...LIMITS, truncatesBody: true });
    expect(String(truncated.body)).toBe("x".repeat(100));
  },
);

test.each<[string, RequestListener]>([
  ["the headers", () => undefined],
  ["the body", (_, response) => void response.write("a")],
  ["a body without a length", ({ socket }) => void socket.write("HTTP/1.1 200 OK\r\n\r\na")],
])("the request timeout applies if the server stalls before the end of %s", async (_, listener) => {
  const request = sendHttpRequest(await serve(listener), { ...LIMITS, timeoutMs: 50 });
  await expect(request).rejects.toThrow("no response within 50 ms");
});

test("an HTTP response that ends prematurely fails the request", async () => {
  const url = await serve((_, response) => response.write("a", () => response.destroy()));
  await expect(sendHttpRequest(url, LIMITS)).rejects.toThrow("aborted");
});

test.each([
  ["GZIP", gzipSync("text"), "text"],
  ["deflate", deflateSync("text"), "text"],
  ["br", brotliCompressSync("text"), "text"],
  ["gzip", "", ""],
  ["br", "", ""],
])("a body with the coding %s is decompressed (case %#)", async (coding, body, text) => {
  const url = await serve((_, response) =>
    response.writeHead(200, { "content-encoding": coding }).end(body),
  );
  expect(String((await sendHttpRequest(url, LIMITS)).body)).toBe(text);
});

test("a DELETE request declares the length of its body", async () => {
  const url = await serve((request, response) => request.pipe(response));
  expect(
    String((await sendHttpRequest(url, { ...LIMITS, method: "DELETE", body: "ä" })).body),
  ).toBe("ä");
});

test("a 101 Switching Protocols response fails the request at once", async () => {
  const head = "HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n";
  const url = await serve(({ socket }) => socket.write(head));
  await expect(sendHttpRequest(url, LIMITS)).rejects.toThrow("the server switched protocols");
});

test("a request follows Node's proxy variables, and its errors hide the proxy's password", async () => {
  const url = await serve((_, response) => response.end("ok"));
  const received: unknown[] = [];
  const proxy = createServer(({ url: target, headers }, response) => {
    received.push([target, headers.host, headers["proxy-authorization"]]);
    response.end("ok");
  }).listen(0, "127.0.0.1");
  proxy.on("connect", (request, socket) => {
    received.push(request.url);
    socket.end("HTTP/1.1 403 No\r\n\r\n");
  });
  await once(proxy, "listening");
  onTestFinished(() => void proxy.close());
  onTestFinished(() => void vi.unstubAllEnvs());
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const variables = {
    NODE_USE_ENV_PROXY: "1",
    http_proxy: `http://bob:secret@${address}`,
    https_proxy: "",
    no_proxy: "",
  };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const options = { ...LIMITS, usesProxy: true };

  expect(String((await sendHttpRequest(url, options)).body)).toBe("ok");
  await expect(sendHttpRequest("https://localhost:1/", options)).rejects.toThrow(
    new Error(`the proxy ${address}: it responded HTTP/1.1 403 No`),
  );
  await sendHttpRequest(url, LIMITS);
  vi.stubEnv("no_proxy", "example.test 127.0.0.1");
  await sendHttpRequest(url, options);
  expect(received).toEqual([
    [url, new URL(url).host, `Basic ${btoa("bob:secret")}`],
    "localhost:1",
  ]);
});

test("the send timeout does not limit the wait for the response", async () => {
  const url = await serve((_, response) => {
    vi.advanceTimersByTime(20);
    response.end();
  });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const options = { ...LIMITS, sendTimeoutMs: 10 };
  expect((await sendHttpRequest(url, options)).status).toBe(200);
  const unsent = sendHttpRequest(url, options);
  vi.advanceTimersByTime(20);
  await expect(unsent).rejects.toThrow("could not be sent within 10 ms");
});

test("the advice for a proxy that is set but not enabled names the variable that enables it", () => {
  const env = {
    HTTPS_PROXY: "http://127.0.0.1:1",
    NO_PROXY: "inside.example",
    NODE_USE_ENV_PROXY: "",
  };
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(unusedProxyAdvice(new URL("https://outside.example"))).toContain("NODE_USE_ENV_PROXY=1");
  expect(unusedProxyAdvice(new URL("https://inside.example"))).toBe("");
});
