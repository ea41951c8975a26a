import { Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { parseFrames } from "../../../test/support/proxy/http2-frames.ts";
import { FrameOutput } from "./frame-output.ts";
import {
  CONTINUATION,
  DATA,
  END_HEADERS,
  END_STREAM,
  HEADERS,
  MAX_FRAME_BYTES,
  PING,
} from "./frames.ts";

/** A socket that records each write separately. */
class WrittenSocket extends Socket {
  readonly pieces: Buffer[] = [];

  override _write(piece: Buffer, _encoding: string, done: () => void): void {
    this.pieces.push(Buffer.from(piece));
    done();
  }

  override _final(done: () => void): void {
    done();
  }

  get frames() {
    return parseFrames(Buffer.concat(this.pieces));
  }
}

function newOutput() {
  const socket = new WrittenSocket();
  return { socket, output: new FrameOutput(socket) };
}

test("frames written in one event loop turn are sent together at the end of the turn", async () => {
  const { socket, output } = newOutput();
  const bytes = Buffer.from("hello");
  output.frame(DATA, END_STREAM, 2 ** 31 - 1, bytes, 1, 5);
  output.frame(PING, 0, 0, Buffer.alloc(8), 0, 8);
  bytes.fill(0);
  expect(socket.pieces).toEqual([]);
  await turn();
  expect(socket.pieces).toHaveLength(1);
  expect(socket.frames).toEqual([
    { type: DATA, flags: END_STREAM, id: 2 ** 31 - 1, payload: Buffer.from("ello") },
    { type: PING, flags: 0, id: 0, payload: Buffer.alloc(8) },
  ]);
});

test("the first header block sets the size of the dynamic table to 0", async () => {
  const { socket, output } = newOutput();
  const block = Buffer.from([0x82]);
  output.headers(0, 1, block);
  output.headers(END_STREAM, 3, block);
  await turn();
  expect(socket.frames).toEqual([
    { type: HEADERS, flags: END_HEADERS, id: 1, payload: Buffer.from([0x20, 0x82]) },
    { type: HEADERS, flags: END_HEADERS | END_STREAM, id: 3, payload: block },
  ]);
});

test.each([
  { size: MAX_FRAME_BYTES, types: [HEADERS] },
  { size: MAX_FRAME_BYTES + 1, types: [HEADERS, CONTINUATION] },
  { size: 2 * MAX_FRAME_BYTES, types: [HEADERS, CONTINUATION] },
  { size: 5 * MAX_FRAME_BYTES, types: [HEADERS, ...Array(4).fill(CONTINUATION)] },
])(
  "a header block of $size bytes is split into frames of the allowed size",
  async ({ size, types }) => {
    const { socket, output } = newOutput();
    output.headers(0, 1, Buffer.from([0x82]));
    output.headers(END_STREAM, 3, Buffer.alloc(size, "x"));
    await turn();
    const [, ...frames] = socket.frames;
    expect(frames.map(({ type }) => type)).toEqual(types);
    expect(Buffer.concat(frames.map(({ payload }) => payload))).toEqual(Buffer.alloc(size, "x"));
    const ends = frames.map(({ flags }) => (flags & END_HEADERS) !== 0);
    expect(ends).toEqual(types.map((_type, index) => index === types.length - 1));
    expect(frames[0]?.flags).toBe(END_STREAM | (types.length === 1 ? END_HEADERS : 0));
  },
);

test("nothing is written to a closed connection", async () => {
  const { socket, output } = newOutput();
  const errors: Error[] = [];
  socket.on("error", (error) => errors.push(error));
  output.frame(PING, 0, 0, Buffer.alloc(8), 0, 8);
  socket.end();
  await turn();
  await turn();
  expect([errors, socket.frames]).toEqual([[], []]);
});
