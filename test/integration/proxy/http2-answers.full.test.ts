import { expect, test } from "vitest";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  HEADERS,
  RST_STREAM,
} from "../../../src/proxy/http2/frames.ts";
import { encodeResponseBlock } from "../../../src/proxy/http2/response-block.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import type { Http2Frame } from "../../support/proxy/http2-frames.ts";
import { Http2Client } from "../../support/proxy/http2-programs.ts";
import { endpointAtPort, startProxy, type TestProxy } from "../../support/proxy/proxy.ts";
import { startRawHttp2Endpoint } from "../../support/proxy/raw-http2-endpoint.ts";

/** Tests how the agent handles malformed HTTP/2 responses. */

type Part = Omit<Http2Frame, "id">;

function headers(fields: Readonly<Record<string, string>>, isEnd = false): Part {
  const flags = END_HEADERS | (isEnd ? END_STREAM : 0);
  return { type: HEADERS, flags, payload: encodeResponseBlock(Object.entries(fields)) };
}

function data(text: string, isEnd = false): Part {
  return { type: DATA, flags: isEnd ? END_STREAM : 0, payload: Buffer.from(text) };
}

/** Short timeouts, because some of these responses never end. */
const settings = { connectTimeoutMs: 1_000, requestTimeoutMs: 1_500, idleTimeoutMs: 1_500 };

async function proxyTo(answer: readonly Part[]) {
  const endpoint = await startRawHttp2Endpoint(answer);
  const orders = endpointAtPort("orders-0", endpoint.port, undefined, "http2");
  const proxy = await startProxy([orders], { settings });
  return { proxy, endpoint };
}

/** The frame header of a RST_STREAM for stream 1. */
const RESET_OF_FIRST = "\0\0\x04\x03\0\0\0\0\x01";

const OK = { ":status": "200" };

test.each([
  { what: "a body before its head", answer: [data("HTTP/1.1 200 OK\r\n\r\n"), headers(OK, true)] },
  { what: "trailers only", answer: [headers({ "x-sum": "1" }, true)] },
  {
    what: "an answer before the answer that ends it",
    answer: [headers({ ":status": "103" }, true)],
  },
  { what: "a status that is none", answer: [headers({ ":status": "2e2" }, true)] },
  {
    what: "a length and no body",
    answer: [headers({ ...OK, "content-length": "5" }, true)],
  },
])(
  "a malformed response ($what) yields 502 for HTTP/1.1 and HTTP/2 clients",
  async ({ answer }) => {
    const { proxy } = await proxyTo(answer);
    expect(await sendRequestTo(proxy)).toMatchObject({ status: 502 });
    expect(await new Http2Client(proxy).ask()).toMatchObject({ status: 502 });
    expect(proxy.path.inFlight).toBe(0);
  },
);

test.each([
  {
    what: "a body that is too short, before trailers",
    answer: [headers({ ...OK, "content-length": "5" }), data("abc"), headers({ a: "b" }, true)],
  },
  {
    what: "a body that is too short",
    answer: [headers({ ...OK, "content-length": "5" }), data("abc", true)],
  },
  {
    what: "trailers before the end",
    answer: [headers(OK), data("abc"), headers({ a: "b" }), data("def", true)],
  },
  {
    what: "a second head",
    answer: [headers(OK), data("abc"), headers(OK, true)],
  },
])(
  "a malformed response with $what does not reach HTTP/1.1 or HTTP/2 clients as a complete 200",
  async ({ answer }) => {
    const { proxy } = await proxyTo(answer);
    const isWhole = ({ status }: { readonly status: number }) => status === 200;
    const isBroken = () => false;
    expect(await sendRequestTo(proxy).then(isWhole, isBroken)).toBe(false);
    expect(await new Http2Client(proxy).ask().then(isWhole, isBroken)).toBe(false);
    await waitUntil("nothing is in flight", () => proxy.path.inFlight === 0);
  },
);

test.each([
  { what: "a body", answer: [headers({ ...OK, "content-length": "5" }), data("hello")] },
  { what: "no body", answer: [headers({ ...OK, "content-length": "0" })] },
  { what: "a body without a length", answer: [headers(OK), data("hello")] },
])(
  "the agent resets a response stream with $what that the endpoint leaves open",
  async ({ answer }) => {
    const { proxy, endpoint } = await proxyTo(answer);
    await sendRequestTo(proxy).catch(() => undefined);
    const isClosed = () => endpoint.received.includes(RESET_OF_FIRST);
    await waitUntil("the endpoint is told", isClosed);
    expect(proxy.path.inFlight).toBe(0);
  },
);

const CALM = Buffer.from([0, 0, 0, 11]);

test.each([
  { what: "holds as much as it will", answer: [{ type: RST_STREAM, flags: 0, payload: CALM }] },
  { what: "says nothing any more", answer: [] },
])("after an endpoint $what, the next request uses a new connection", async ({ answer }) => {
  const askOnce = [
    (proxy: TestProxy) => sendRequestTo(proxy, { method: "POST" }),
    (proxy: TestProxy) => new Http2Client(proxy).ask({ method: "POST" }),
  ];
  for (const once of askOnce) {
    const { proxy, endpoint } = await proxyTo(answer);
    for (let count = 0; count < 3; count++) {
      expect((await once(proxy)).status).toBeGreaterThanOrEqual(502);
    }
    expect(endpoint.connectionCount).toBe(3);
  }
});
