import { connect } from "node:net";
import { expect, test } from "vitest";
import {
  ACK,
  CLIENT_PREFACE,
  DATA,
  END_HEADERS,
  END_STREAM,
  GOAWAY,
  HEADERS,
  http2ErrorName,
  PING,
  PRIORITY,
  PRIORITY_FLAG,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
} from "../../../src/proxy/http2/frames.ts";
import { encodeResponseBlock } from "../../../src/proxy/http2/response-block.ts";
import { encodeFrame, type Http2Frame, parseFrames } from "../../support/proxy/http2-frames.ts";
import { endpointAtPort, startProxy } from "../../support/proxy/proxy.ts";
import { startRawHttp2Endpoint } from "../../support/proxy/raw-http2-endpoint.ts";

/** Tests which RFC 9113 stream error or connection error each invalid frame causes. */

const HEAD = { ":method": "POST", ":scheme": "http", ":path": "/", ":authority": "orders.weir" };

const frame = (type: number, id: number, hex = "", flags = 0): Http2Frame => ({
  type,
  flags,
  id,
  payload: Buffer.from(hex, "hex"),
});

const headers = (id: number, flags: number, fields: object = HEAD): Http2Frame => ({
  ...frame(HEADERS, id, "", END_HEADERS | flags),
  payload: encodeResponseBlock(Object.entries(fields)),
});

const OPEN = headers(1, 0);
const ENDED = headers(1, END_STREAM);
const CANCEL = frame(RST_STREAM, 1, "00000008");
const BYTE = frame(DATA, 1, "00");
const LAST_PING = frame(PING, 0, "ff".repeat(8));

/**
 * Sends `frames`, then a PING.
 * @returns the errors that the agent sends before it acknowledges the PING or closes the connection
 */
async function errorsAfter(frames: readonly Http2Frame[]): Promise<string> {
  const { port } = await startRawHttp2Endpoint([]);
  const proxy = await startProxy([endpointAtPort("orders-0", port, undefined, "http2")]);
  const socket = connect(proxy.port, "127.0.0.1");
  socket.write(
    Buffer.concat([CLIENT_PREFACE, ...[frame(SETTINGS, 0), ...frames, LAST_PING].map(encodeFrame)]),
  );
  let received = Buffer.alloc(0);
  for await (const piece of socket) {
    received = Buffer.concat([received, piece]);
    if (received.includes(LAST_PING.payload)) break;
  }
  const errors = parseFrames(received).flatMap(({ type, payload }) => {
    if (type === RST_STREAM) return `stream ${http2ErrorName(payload.readUInt32BE())}`;
    return type === GOAWAY ? `connection ${http2ErrorName(payload.readUInt32BE(4))}` : [];
  });
  return errors.join(", ");
}

const CASES: Record<string, Record<string, readonly Http2Frame[]>> = {
  "connection PROTOCOL_ERROR": {
    "DATA on an idle stream": [BYTE],
    "RST_STREAM on an idle stream": [CANCEL],
    "WINDOW_UPDATE on an idle stream": [frame(WINDOW_UPDATE, 1, "00001000")],
    "DATA on stream 0": [frame(DATA, 0, "00")],
    "HEADERS on stream 0": [headers(0, 0)],
    "PRIORITY on stream 0": [frame(PRIORITY, 0, "0000000100")],
    "PRIORITY that depends on itself": [frame(PRIORITY, 1, "0000000100")],
    "HEADERS that depend on themselves": [frame(HEADERS, 1, "0000000100", PRIORITY_FLAG)],
    "SETTINGS on a stream": [frame(SETTINGS, 1)],
    "PING on a stream": [frame(PING, 1, "00".repeat(8))],
    "GOAWAY on a stream": [frame(GOAWAY, 1, "00".repeat(8))],
    "ENABLE_PUSH of 2": [frame(SETTINGS, 0, "000200000002")],
    "a small MAX_FRAME_SIZE": [frame(SETTINGS, 0, "000500003fff")],
    "a large MAX_FRAME_SIZE": [frame(SETTINGS, 0, "000501000000")],
    "a connection's window update of 0": [frame(WINDOW_UPDATE, 0, "00000000")],
  },
  "connection FRAME_SIZE_ERROR": {
    "a short PRIORITY": [frame(PRIORITY, 1, "00000000")],
    "an acknowledgement with settings": [frame(SETTINGS, 0, "000200000000", ACK)],
    "a short acknowledgement of a PING": [frame(PING, 0, "00", ACK)],
  },
  "connection FLOW_CONTROL_ERROR": {
    "a connection's window above the limit": [frame(WINDOW_UPDATE, 0, "7fffffff")],
    "a large INITIAL_WINDOW_SIZE": [frame(SETTINGS, 0, "000480000000")],
  },
  "connection STREAM_CLOSED": {
    "HEADERS after the client's reset": [OPEN, CANCEL, ENDED],
    "a lower stream number": [headers(5, 0), headers(3, 0)],
  },
  "stream STREAM_CLOSED": {
    "DATA after the end": [ENDED, BYTE, BYTE],
    "HEADERS after the end": [ENDED, ENDED],
    "DATA after the client's reset": [OPEN, CANCEL, BYTE, BYTE],
  },
  "stream PROTOCOL_ERROR": {
    "a stream's window update of 0": [OPEN, frame(WINDOW_UPDATE, 1, "00000000")],
    "trailers that do not end the stream": [OPEN, headers(1, 0, { a: "b" })],
    "a pseudo-header in trailers": [OPEN, ENDED],
    "a name in upper case": [headers(1, END_STREAM, { ...HEAD, A: "b" })],
    "a malformed request": [headers(1, 0, { ...HEAD, connection: "close" }), BYTE],
  },
  "stream FLOW_CONTROL_ERROR": {
    "a stream's window above the limit": [OPEN, frame(WINDOW_UPDATE, 1, "7fffffff")],
    "more data than the window allows": [
      OPEN,
      ...Array.from({ length: 12 }, () => frame(DATA, 1, "00".repeat(16_384))),
    ],
  },
  "stream NO_ERROR": {
    "frames that cross the agent's reset": [
      headers(1, 0, { ...HEAD, ":authority": "no-route.example" }),
      BYTE,
      headers(1, END_STREAM, { a: "b" }),
      CANCEL,
    ],
  },
};

test.each(
  Object.entries(CASES).flatMap(([error, cases]) =>
    Object.entries(cases).map(([what, frames]) => ({ what, frames, error })),
  ),
)("the agent responds to $what with $error", async ({ frames, error }) => {
  expect(await errorsAfter(frames)).toBe(error);
});
