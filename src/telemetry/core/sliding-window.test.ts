import { expect, test } from "vitest";
import { SlidingWindow } from "./sliding-window.ts";

test.each([
  [25, [[13, 22], [23]], 13],
  [33, [[23]], 23],
  [43, [], 33],
])(
  "a sliding window read at %i ms returns only its unexpired time slices",
  (nowMs, slices, startMs) => {
    const window = new SlidingWindow<number[]>(
      { sliceMs: 10, pastSlices: 1, newSlice: () => [] },
      3,
    );
    for (const atMs of [3, 12, 13, 22, 23]) window.current(atMs).push(atMs);
    expect(window.slices(nowMs)).toEqual(slices);
    expect(window.startMs(nowMs)).toBe(startMs);
  },
);
