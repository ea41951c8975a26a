import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  endpointAtPort,
  sendRaw,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

/** The requests that the endpoint received, in order. */
const asked: string[] = [];
let proxy: TestProxy;
let stopServer: () => Promise<void>;

beforeAll(async () => {
  const server = await startServer((request, response) => {
    let body = "";
    request.setEncoding("latin1").on("data", (text) => {
      body += text;
    });
    request.on("error", () => {});
    request.on("end", () => {
      asked.push(`${request.method} ${request.url} ${body}`);
      response.end("from the endpoint");
    });
  });
  stopServer = server.stop;
  proxy = await startProxy([endpointAtPort("orders-0", server.port)]);
});

afterAll(async () => {
  await proxy.stop();
  await stopServer();
});

beforeEach(() => {
  asked.length = 0;
});

const POST = "POST / HTTP/1.1\r\nHost: orders.weir\r\n";
const CHUNKED = `${POST}Transfer-Encoding: chunked\r\n\r\n`;

/**
 * One case per class of request that two parsers could interpret differently, named by the rule it violates. The inputs
 * are harmless: none contains a smuggled second request.
 */
test.each([
  {
    rule: "a body has one length",
    bytes: `${POST}Content-Length: 2\r\nContent-Length: 2\r\n\r\nok`,
    text: "more than one Content-Length",
  },
  {
    rule: "a length is a whole number",
    bytes: `${POST}Content-Length: two\r\n\r\n`,
    text: "Content-Length is not a whole number",
  },
  {
    rule: "a body ends by its length or by its chunks, not by both",
    bytes: `${POST}Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`,
    text: "both Content-Length and Transfer-Encoding",
  },
  {
    rule: "of the transfer codings only chunked is understood",
    bytes: `${POST}Transfer-Encoding: gzip, chunked\r\n\r\n`,
    status: 501,
    text: "only chunked",
  },
  {
    rule: "HTTP/1.0 has no chunks",
    bytes: "POST / HTTP/1.0\r\nHost: orders.weir\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    text: "needs HTTP/1.1",
  },
  {
    rule: "a colon follows a name at once",
    bytes: `${POST}X-Note : y\r\n\r\n`,
    text: "space in a header's name",
  },
  {
    rule: "a header stands on one line",
    bytes: `${POST}X-Note: y\r\n z\r\n\r\n`,
    text: "folded",
  },
  { rule: "a line has a name", bytes: `${POST}note\r\n\r\n`, text: "not a header" },
  { rule: "lines end with CR and LF", bytes: "GET / HTTP/1.1\nHost: orders.weir\n\n", text: "" },
  { rule: "a value holds no control character", bytes: `${POST}X-Note: \x07\r\n\r\n`, text: "" },
  {
    rule: "a chunk's size is a hexadecimal number",
    bytes: `${CHUNKED}two\r\n`,
    text: "not a hexadecimal number",
  },
  {
    rule: "a chunk is as long as it says",
    bytes: `${CHUNKED}1\r\nok\r\n0\r\n\r\n`,
    text: "does not end where its size says",
  },
  {
    rule: "a trailer says nothing that decides where a request goes",
    bytes: `${CHUNKED}0\r\nHost: orders.weir\r\n\r\n`,
    text: "Host cannot be a trailer",
  },
  {
    rule: "a request names one host",
    bytes: `${POST}Host: orders.weir\r\n\r\n`,
    text: "more than one Host",
  },
  { rule: "a request names its host", bytes: "GET / HTTP/1.1\r\n\r\n", text: "needs a Host" },
  {
    rule: "a host is a name",
    bytes: "GET / HTTP/1.1\r\nHost: a b\r\n\r\n",
    text: "not a host name",
  },
  {
    rule: "a target is a path or a URL",
    bytes: "GET outer HTTP/1.1\r\nHost: orders.weir\r\n\r\n",
    text: "must be a path",
  },
  {
    rule: "a target has no fragment",
    bytes: "GET /a#b HTTP/1.1\r\nHost: orders.weir\r\n\r\n",
    text: "#",
  },
  {
    rule: "a request begins with a method",
    bytes: " / HTTP/1.1\r\n\r\n",
    text: "not a request line",
  },
  {
    rule: "other versions are another language",
    bytes: "GET / HTTP/2.0\r\n\r\nSM\r\n\r\n",
    status: 505,
    text: "not HTTP/2.0",
  },
  { rule: "a TLS hello is no request", bytes: "\x16\x03\x01\x02\x00\x01\x00", text: "" },
])(
  "the proxy rejects a request that violates the rule: $rule",
  async ({ bytes, status = 400, text }) => {
    const received = await sendRaw(proxy.port, Buffer.from(bytes, "latin1"));
    expect(received).toMatch(new RegExp(`^HTTP/1\\.1 ${status} `));
    expect(received).toContain("x-weir-reason: BR");
    expect(received).toContain("connection: close");
    expect(received).toContain(text);
    // The client gets exactly one response, and the endpoint receives no request.
    expect(received.match(/HTTP\/1\.1 \d/g)).toHaveLength(1);
    expect(asked).toEqual([]);
    await waitUntil(() => expect(proxy.path.inFlight).toBe(0));
  },
);

test("a request head above the size limit gets a 431", async () => {
  const received = await sendRaw(proxy.port, `${POST}X: ${"y".repeat(40_000)}\r\n\r\n`);
  expect(received).toMatch(/^HTTP\/1\.1 431 /);
});

test.each([
  { head: "CONNECT /x HTTP/1.1\r\nHost: a.weir\r\n", because: "HOST:PORT" },
  {
    head: "CONNECT a.weir:80 HTTP/1.1\r\nHost: a.weir\r\nContent-Length: 5\r\n",
    because: "no body",
  },
])("an ambiguous CONNECT request gets a 400 that mentions $because", async ({ head, because }) => {
  const received = await sendRaw(proxy.port, `${head}\r\nhello`);
  expect(received).toMatch(/^HTTP\/1\.1 400 /);
  expect(received).toContain(because);
});

test("a request head that does not arrive in time gets a 408", async () => {
  const slow = await startProxy([], { listener: { headTimeoutMs: 20 } });
  const received = await sendRaw(slow.port, "GET / HTTP/1.1\r\nHost: orders.weir\r\nX-Slow: ");
  expect(received).toMatch(/^HTTP\/1\.1 408 /);
  await slow.stop();
});

test("pipelined requests are answered in order", async () => {
  const one = (path: string, rest = "") =>
    `GET ${path} HTTP/1.1\r\nHost: orders.weir\r\n${rest}\r\n`;
  const second = `${POST}Content-Length: 2\r\n\r\nxy`;
  const received = await sendRaw(
    proxy.port,
    `${one("/1")}${second}\r\n${one("/3", "Connection: close\r\n")}`,
  );
  expect(received.match(/HTTP\/1\.1 200/g)).toHaveLength(3);
  expect(asked).toEqual(["GET /1 ", "POST / xy", "GET /3 "]);
});
