import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { sendRequest } from "./http-request.ts";

const LIMITS = { timeoutMs: 30_000, maxBodyBytes: 100 };

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

test("a redirect is returned and not followed", async () => {
  const url = await serve((_, response) => response.writeHead(302, { location: "/b" }).end("b"));
  const { status, headers, body } = await sendRequest(url, LIMITS);
  expect([status, headers.location, String(body)]).toEqual([302, "/b", "b"]);
});

test.each([
  ["plain", {}, Buffer.from("x".repeat(101))],
  ["compressed", { "content-encoding": "gzip" }, gzipSync("x".repeat(101))],
])("a %s body over the limit fails, or is truncated on request", async (_, headers, body) => {
  const url = await serve((_, response) => response.writeHead(200, headers).end(body));
  await expect(sendRequest(url, LIMITS)).rejects.toThrow("the response has more than 100 bytes");
  const truncated = await sendRequest(url, { ...LIMITS, truncatesBody: true });
  expect(String(truncated.body)).toBe("x".repeat(100));
});

test.each<[string, RequestListener]>([
  ["the headers", () => undefined],
  ["the body", (_, response) => void response.write("a")],
])("the timeout covers a server that stalls before the end of %s", async (_, listener) => {
  const request = sendRequest(await serve(listener), { ...LIMITS, timeoutMs: 50 });
  await expect(request).rejects.toThrow("no response within 50 ms");
});

test("a response that breaks off is an error", async () => {
  const url = await serve((_, response) => response.write("a", () => response.destroy()));
  await expect(sendRequest(url, LIMITS)).rejects.toThrow("aborted");
});
