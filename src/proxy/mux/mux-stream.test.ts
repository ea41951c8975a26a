import { once } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { FrameOutput } from "../http2/frame-output.ts";
import { FIRST_WINDOW_BYTES, MAX_PAYLOAD_BYTES } from "./frames.ts";
import { MuxStream } from "./mux-stream.ts";

test.each(["lends", "copies"])(
  "a paused mux stream that %s its bytes grants no flow-control credit until the bytes are read",
  async (way) => {
    const credits: number[] = [];
    const output = { number: (_: number, __: number, count: number) => credits.push(count) };
    const stream = new MuxStream(1, {
      output: output as unknown as FrameOutput,
      remoteAddress: "",
      isBlocked: false,
      spareBytes: 0,
      signal() {},
      forget() {},
    });
    const pieces: Buffer[] = [];
    const read = (bytes: Buffer) => pieces.push(Buffer.from(bytes)) < 0;
    if (way === "lends") stream.onBytes = read;
    stream.on("data", (bytes) => read(bytes) || stream.pause());
    await nextTurn();
    const sent = Buffer.from(Array.from({ length: FIRST_WINDOW_BYTES }, (_, i) => i % 251));
    for (let at = 0; at < sent.length; at += MAX_PAYLOAD_BYTES) {
      const lent = Buffer.from(sent.subarray(at, at + MAX_PAYLOAD_BYTES));
      expect(stream.received(lent)).toBe(true);
      lent.fill(0);
    }
    stream.peerEnded();
    const ended = once(stream, "end");
    expect(stream.readableLength).toBe(0);

    while (Buffer.concat(pieces).length < sent.length) {
      expect([credits, stream.readableEnded]).toEqual([[], false]);
      stream.resume();
      await nextTurn();
    }
    stream.resume();
    await ended;
    expect(Buffer.concat(pieces).equals(sent)).toBe(true);
    expect(credits).toEqual([FIRST_WINDOW_BYTES]);
  },
);
