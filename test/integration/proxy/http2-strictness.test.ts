import { connect as connectSocket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { encodeLiteralField } from "../../../src/proxy/http2/block-builder.ts";
import {
  CLIENT_PREFACE,
  DATA,
  END_HEADERS,
  END_STREAM,
  GOAWAY,
  HEADERS,
  RST_STREAM,
  SETTINGS,
} from "../../../src/proxy/http2/frames.ts";
import { HeaderReader } from "../../../src/proxy/http2/header-reader.ts";
import { echoRequestAsJson } from "../../support/proxy/http-client.ts";
import { encodeFrame, type Http2Frame, parseFrames } from "../../support/proxy/http2-frames.ts";
import { echoHttp2, Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

/** Tests malformed requests that could break an upstream connection shared with other clients. */

const VALID = [
  encodeLiteralField(":method", "POST"),
  encodeLiteralField(":scheme", "http"),
  encodeLiteralField(":path", "/"),
  encodeLiteralField(":authority", "orders.weir"),
];

/** A header field with invalid Huffman coding: its last byte is padded with zeros instead of ones. */
const NO_HUFFMAN = Buffer.from([0x00, 0x01, 0x78, 0x81, 0x00]);

function asked(fields: readonly Buffer[], body?: string): Http2Frame[] {
  const flags = END_HEADERS | (body === undefined ? END_STREAM : 0);
  const head = { type: HEADERS, flags, id: 1, payload: Buffer.concat([...VALID, ...fields]) };
  if (body === undefined) return [head];
  return [head, { type: DATA, flags: END_STREAM, id: 1, payload: Buffer.from(body) }];
}

/**
 * Sends `frames` on a new connection.
 * @returns the response status, or the code of the stream error or connection error
 */
function answerTo({ port }: TestProxy, frames: readonly Http2Frame[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connectSocket(port, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    const settings = { type: SETTINGS, flags: 0, id: 0, payload: Buffer.alloc(0) };
    socket.write(Buffer.concat([CLIENT_PREFACE, ...[settings, ...frames].map(encodeFrame)]));
    let received = Buffer.alloc(0);
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the connection was closed without a word")));
    socket.on("data", (piece: Buffer) => {
      received = Buffer.concat([received, piece]);
      for (const { type, payload } of parseFrames(received)) {
        if (type === HEADERS) resolve(`status ${statusOf(payload)}`);
        if (type === RST_STREAM) resolve(`stream error ${payload.readUInt32BE()}`);
        if (type === GOAWAY) resolve(`connection error ${payload.readUInt32BE(4)}`);
      }
    });
  });
}

function statusOf(block: Buffer): string {
  const reader = new HeaderReader();
  reader.begin(block, 0, block.length);
  while (reader.next()) if (reader.name.text === ":status") return reader.value;
  return "missing";
}

/** Starts a proxy in front of an echo service that records each request's method and headers in `seen`. */
async function sharedProxy(protocol: "http1" | "http2") {
  const seen: string[] = [];
  const server =
    protocol === "http2"
      ? await startHttp2Server((request, response) => {
          seen.push(`${request.method} ${JSON.stringify(request.headers)}`);
          echoHttp2(request, response);
        })
      : await startServer((request, response) => {
          seen.push(`${request.method} ${JSON.stringify(request.headers)}`);
          echoRequestAsJson(request, response);
        });
  const proxy = await startProxy([endpointAtPort("orders-0", server.port, undefined, protocol)]);
  return { proxy, seen };
}

test.each([
  {
    what: "a value with a line's end",
    fields: [encodeLiteralField("a", "b\r\nevil: 1")],
    is: "status 400",
  },
  { what: "a value with a zero", fields: [encodeLiteralField("a", "\0")], is: "status 400" },
  { what: "a text in no known code", fields: [NO_HUFFMAN], is: "connection error 9" },
  {
    what: "two lengths",
    fields: ["1", "1"].map((n) => encodeLiteralField("content-length", n)),
    body: "1",
    is: "status 400",
  },
  {
    what: "a length that is none",
    fields: [encodeLiteralField("content-length", "0x1")],
    body: "1",
    is: "status 400",
  },
  {
    what: "a length without a body",
    fields: [encodeLiteralField("content-length", "1")],
    is: "status 400",
  },
  {
    what: "a body that is too short",
    fields: [encodeLiteralField("content-length", "2")],
    body: "1",
    is: "stream error 1",
  },
  {
    what: "a body that is too long",
    fields: [encodeLiteralField("content-length", "2")],
    body: "123",
    is: "stream error 1",
  },
])(
  "a request with $what is rejected, and the shared upstream connection stays usable",
  async ({ fields, body, is }) => {
    for (const protocol of ["http2", "http1"] as const) {
      const { proxy, seen } = await sharedProxy(protocol);
      const other = new Http2Client(proxy);
      await other.ask();
      const count = seen.length;
      expect(await answerTo(proxy, asked(fields, body))).toBe(is);
      expect((await other.ask({ method: "POST", body: "still here" })).body).toContain(
        "still here",
      );
      expect(seen.slice(count).filter((text) => text.includes("evil"))).toEqual([]);
    }
  },
);

const TOO_LARGE = "x".repeat(90_000);

test("an oversized request head yields 431 and leaves the connection open", async () => {
  const { proxy } = await sharedProxy("http2");
  const client = new Http2Client(proxy);
  const other = client.start({ method: "POST" });
  const answer = await client.ask({ headers: { "x-large": TOO_LARGE } });
  expect(answer).toMatchObject({ status: 431, headers: { "x-weir-reason": "BR" } });
  other.end("still here");
  expect(Buffer.concat(await other.toArray()).toString()).toContain("still here");
});

test("an oversized response head yields 502 and does not affect other responses", async () => {
  const { port } = await startHttp2Server((request, response) => {
    if (request.url === "/large") response.setHeader("x-large", TOO_LARGE);
    echoHttp2(request, response);
  });
  const proxy = await startProxy([endpointAtPort("orders-0", port, undefined, "http2")]);
  const client = new Http2Client(proxy);
  const other = client.start({ method: "POST" });
  other.write("still ");
  expect(await client.ask({ path: "/large" })).toMatchObject({ status: 502 });
  other.end("here");
  expect(Buffer.concat(await other.toArray()).toString()).toContain("still here");
});
