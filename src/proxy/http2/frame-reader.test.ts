import { expect, test } from "vitest";
import { encodeFrame, type Http2Frame } from "../../../test/support/proxy/http2-frames.ts";
import { type FrameHandler, FrameReader } from "./frame-reader.ts";
import {
  CONTINUATION,
  ConnectionFault,
  DATA,
  END_HEADERS,
  END_STREAM,
  ENHANCE_YOUR_CALM,
  FRAME_SIZE_ERROR,
  HEADERS,
  MAX_FRAME_BYTES,
  PADDED,
  PING,
  PRIORITY_FLAG,
  PROTOCOL_ERROR,
  SETTINGS,
} from "./frames.ts";

/** Records all frames. */
class Listener implements FrameHandler {
  readonly heard: string[] = [];

  data(id: number, bytes: Buffer, from: number, to: number, padding: number, isEnd: boolean): void {
    const text = bytes.toString("latin1", from, to);
    this.heard.push(`data ${id} "${text}" +${padding}${isEnd ? " end" : ""}`);
  }

  headers(id: number, bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const text = bytes.toString("latin1", from, to);
    this.heard.push(`headers ${id} "${text}"${isEnd ? " end" : ""}`);
  }

  control(type: number, flags: number, id: number, bytes: Buffer, from: number, to: number): void {
    this.heard.push(`${type} ${flags} ${id} "${bytes.toString("latin1", from, to)}"`);
  }
}

function frame(type: number, flags: number, payload: string, id = 1): Http2Frame {
  return { type, flags, id, payload: Buffer.from(payload, "latin1") };
}

/** @returns the frames, and the code of the error that ended the connection. */
function read(frames: readonly Http2Frame[], pieceBytes = Number.POSITIVE_INFINITY) {
  const listener = new Listener();
  const reader = new FrameReader(listener);
  const bytes = Buffer.concat(frames.map(encodeFrame));
  try {
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      const piece = Buffer.from(bytes.subarray(at, at + pieceBytes));
      reader.read(piece);
      // Overwrite the piece, to prove that the reader does not keep borrowed bytes.
      piece.fill(0x21);
    }
  } catch (error) {
    if (!(error instanceof ConnectionFault)) throw error;
    return { heard: listener.heard, code: error.code };
  }
  return { heard: listener.heard, code: undefined };
}

const MIXED = [
  frame(SETTINGS, 0, "", 0),
  frame(HEADERS, 0, "ab", 3),
  frame(CONTINUATION, 0, "", 3),
  frame(CONTINUATION, END_HEADERS, "cd", 3),
  frame(DATA, 0, "hello", 3),
  frame(DATA, END_STREAM, "", 3),
  frame(PING, 0, "12345678", 0),
  frame(HEADERS, END_HEADERS | END_STREAM, "e", 5),
];

const MIXED_HEARD = [
  '4 0 0 ""',
  'headers 3 "abcd"',
  'data 3 "hello" +0',
  'data 3 "" +0 end',
  '6 0 0 "12345678"',
  'headers 5 "e" end',
];

test("the frame reader parses frames identically however their bytes are split", () => {
  const size = Buffer.concat(MIXED.map(encodeFrame)).length;
  for (let pieceBytes = 1; pieceBytes <= size; pieceBytes++) {
    expect(read(MIXED, pieceBytes)).toEqual({ heard: MIXED_HEARD, code: undefined });
  }
});

test("the frame reader can start at an offset in the buffer", () => {
  const listener = new Listener();
  new FrameReader(listener).read(Buffer.concat([Buffer.from("PRI"), ...MIXED.map(encodeFrame)]), 3);
  expect(listener.heard).toEqual(MIXED_HEARD);
});

test.each([
  { what: "data", sent: frame(DATA, PADDED, "\x03hello\0\0\0"), is: 'data 1 "hello" +4' },
  { what: "empty data", sent: frame(DATA, PADDED, "\x02\0\0"), is: 'data 1 "" +3' },
  {
    what: "data with a padding of 0 bytes",
    sent: frame(DATA, PADDED, "\0hello"),
    is: 'data 1 "hello" +1',
  },
  { what: "headers", sent: frame(HEADERS, PADDED | END_HEADERS, "\x01ab\0"), is: 'headers 1 "ab"' },
  {
    what: "headers with a priority",
    sent: frame(HEADERS, PADDED | PRIORITY_FLAG | END_HEADERS, "\x0112345ab\0"),
    is: 'headers 1 "ab"',
  },
])("the frame reader removes padding from $what", ({ sent, is }) => {
  expect(read([sent])).toEqual({ heard: [is], code: undefined });
});

test("the frame reader ignores the reserved bit of a stream id", () => {
  expect(read([frame(DATA, 0, "a", 2 ** 31 + 1)]).heard).toEqual(['data 1 "a" +0']);
});

test.each([
  { what: "a frame of 16 KiB", frames: [frame(DATA, 0, "x".repeat(MAX_FRAME_BYTES))] },
  {
    what: "a larger one",
    frames: [frame(DATA, 0, "x".repeat(MAX_FRAME_BYTES + 1))],
    code: FRAME_SIZE_ERROR,
  },
  { what: "padding in an empty frame", frames: [frame(DATA, PADDED, "")], code: PROTOCOL_ERROR },
  { what: "more padding than bytes", frames: [frame(DATA, PADDED, "\x02a")], code: PROTOCOL_ERROR },
  {
    what: "headers without room for their priority",
    frames: [frame(HEADERS, PRIORITY_FLAG | END_HEADERS, "1234")],
    code: PROTOCOL_ERROR,
  },
  {
    what: "a priority that ends in the padding",
    frames: [frame(HEADERS, PADDED | PRIORITY_FLAG | END_HEADERS, "\x011234\0")],
    code: PROTOCOL_ERROR,
  },
  {
    what: "a continuation without headers",
    frames: [frame(CONTINUATION, END_HEADERS, "a")],
    code: PROTOCOL_ERROR,
  },
  {
    what: "data inside a header block",
    frames: [frame(HEADERS, 0, "a"), frame(DATA, 0, "b")],
    code: PROTOCOL_ERROR,
  },
  {
    what: "a continuation of another stream",
    frames: [frame(HEADERS, 0, "a", 1), frame(CONTINUATION, END_HEADERS, "b", 3)],
    code: PROTOCOL_ERROR,
  },
  {
    what: "a header block in endless pieces",
    frames: [
      frame(HEADERS, 0, "a"),
      ...Array.from({ length: 100 }, () => frame(CONTINUATION, 0, "")),
    ],
    code: ENHANCE_YOUR_CALM,
  },
])("the frame reader fails on $what with the error code $code", ({ frames, code }) => {
  // Try several piece sizes, from single bytes to the whole input.
  for (const pieceBytes of [1, 9, 10, 1_000, 100_000])
    expect(read(frames, pieceBytes).code).toBe(code);
});
