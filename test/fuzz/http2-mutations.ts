import {
  CONTINUATION,
  DATA,
  END_HEADERS,
  GOAWAY,
  HEADERS,
  INITIAL_WINDOW_SIZE,
  MAX_WINDOW,
  PING,
  PRIORITY,
  PUSH_PROMISE,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
} from "../../src/proxy/http2/frames.ts";
import type { Random } from "../../src/shared/core/random.ts";
import { encodeFrame, type Http2Frame } from "../support/proxy/http2-frames.ts";

const NUMBERS = [0, 1, 127, 128, 16_384, 65_535, 65_536, MAX_WINDOW, 2 ** 32 - 1];

/** HPACK fragments with special meaning: indexes, table size updates and unterminated integers. */
const BLOCK_PIECES = [
  "be",
  "bf",
  "c6",
  "20",
  "3fe11f",
  "3fffffffff0f",
  "ffffffffff0f",
  "4000",
  "00",
  "1f80808000",
];

/** The maximum number of identical frames in a flood. The agent closes connections that keep flooding. */
const MOST_REPEATED = 200;

/** Serializes the frames of a valid exchange with up to four mutations. @param id the stream id to use */
export function mutatedFrames(valid: readonly Http2Frame[], id: number, random: Random): Buffer {
  let frames = valid.map((frame) => (frame.id === 0 ? frame : { ...frame, id }));
  const changes = Math.floor(random() * 5);
  for (let i = 0; i < changes; i++) frames = changed(frames, id, random);
  const bytes = Buffer.concat(frames.map(encodeFrame));
  // A wrong frame length corrupts all later frames, so this mutation is rare.
  if (random() < 0.02 && bytes.length > 2) bytes[2] = below(256, random);
  return bytes;
}

function changed(frames: readonly Http2Frame[], id: number, random: Random): Http2Frame[] {
  const at = below(frames.length, random);
  const frame = frames[at];
  if (frame === undefined) return [control(id, random)];
  const others = frames.toSpliced(at, 1);
  switch (below(10, random)) {
    case 0:
      return others;
    case 1:
      return others.toSpliced(below(frames.length, random), 0, frame);
    case 2:
      return frames.toSpliced(at, 0, frame);
    case 3:
      return frames.toSpliced(at, 1, { ...frame, flags: below(64, random) });
    case 4:
      return frames.toSpliced(at, 1, { ...frame, id: otherId(id, random) });
    case 5:
      return frames.toSpliced(at, 1, ...split(frame, random));
    case 6:
      return frames.toSpliced(at, 0, ...flood(id, random));
    case 7:
      return frames.toSpliced(at, 1, { ...frame, payload: changedPayload(frame.payload, random) });
    default:
      return frames.toSpliced(at, 0, control(id, random));
  }
}

/** Picks the id of another stream on the connection, or an id that clients must not use. */
function otherId(id: number, random: Random): number {
  const ids = [0, id + 1, id + 2, Math.max(1, id - 2), Math.max(1, id - 20), MAX_WINDOW];
  return pick(ids, random) ?? 0;
}

function changedPayload(payload: Buffer, random: Random): Buffer {
  const at = below(payload.length + 1, random);
  const piece = Buffer.from(pick(BLOCK_PIECES, random) ?? "", "hex");
  switch (below(4, random)) {
    case 0:
      return payload.subarray(0, at);
    case 1:
      return Buffer.concat([payload.subarray(0, at), piece, payload.subarray(at)]);
    case 2:
      return Buffer.concat(Array.from({ length: below(40, random) }, () => payload)).subarray(
        0,
        16_384,
      );
    default: {
      const copy = Buffer.from(payload);
      if (at < copy.length) copy[at] = below(256, random);
      return copy;
    }
  }
}

/** Splits a HEADERS or DATA frame into two frames. */
function split(frame: Http2Frame, random: Random): Http2Frame[] {
  const at = below(frame.payload.length + 1, random);
  const isBlock = frame.type === HEADERS;
  const first = { ...frame, payload: frame.payload.subarray(0, at) };
  const rest = { ...frame, payload: frame.payload.subarray(at) };
  return [
    { ...first, flags: isBlock ? frame.flags & ~END_HEADERS : 0 },
    isBlock ? { ...rest, type: CONTINUATION, flags: END_HEADERS } : rest,
  ];
}

function flood(id: number, random: Random): Http2Frame[] {
  const frame = control(id, random);
  return Array.from({ length: below(MOST_REPEATED, random) }, () => frame);
}

function control(id: number, random: Random): Http2Frame {
  const payload = Buffer.alloc(8);
  payload.writeUInt32BE(pick(NUMBERS, random) ?? 0);
  const number = payload.subarray(0, 4);
  switch (below(9, random)) {
    case 0:
      return { type: WINDOW_UPDATE, flags: 0, id: random() < 0.5 ? 0 : id, payload: number };
    case 1:
      return { type: RST_STREAM, flags: 0, id, payload: number };
    case 2:
      return { type: PING, flags: below(2, random), id: 0, payload };
    case 3:
      return { type: SETTINGS, flags: 0, id: 0, payload: settings(random) };
    case 4:
      return { type: GOAWAY, flags: 0, id: 0, payload };
    case 5:
      return { type: PRIORITY, flags: 0, id, payload: payload.subarray(0, 5) };
    case 6:
      return { type: DATA, flags: 0, id, payload: payload.subarray(0, below(9, random)) };
    case 7:
      return { type: WINDOW_UPDATE, flags: 0, id: 0, payload: Buffer.from([0, 0, 255, 255]) };
    default:
      return { type: pick([PUSH_PROMISE, 10, 255], random) ?? 0, flags: 0, id, payload };
  }
}

function settings(random: Random): Buffer {
  const payload = Buffer.alloc(6 * below(4, random));
  for (let at = 0; at < payload.length; at += 6) {
    payload.writeUInt16BE(random() < 0.5 ? INITIAL_WINDOW_SIZE : below(10, random), at);
    payload.writeUInt32BE(pick(NUMBERS, random) ?? 0, at + 2);
  }
  return payload;
}

export function pick<T>(list: readonly T[], random: Random): T | undefined {
  return list[below(list.length, random)];
}

function below(limit: number, random: Random): number {
  return Math.floor(random() * limit);
}
