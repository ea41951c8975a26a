import { expect, test } from "vitest";
import { provenOffsetMs } from "./clock-offset.ts";

test.each([
  ["right clocks and a slow bus", -1_500, 2, 0],
  ["a clock that is ahead", 8_000, 9_500, 8_000],
  ["a clock that is behind", -9_500, -8_000, -8_000],
  ["no echo, and what a delay explains", -1_500, undefined, 0],
  ["no echo, and what no delay explains", -3_600_000, undefined, -3_600_000],
])(
  "the proven clock offset excludes what message delay can explain: %s",
  (_, leastMs, mostMs, offsetMs) => {
    const ownMs = 1_700_000_000_000;
    const bounds = { leastMs: ownMs + leastMs, mostMs: mostMs && ownMs + mostMs };
    expect(provenOffsetMs(bounds, ownMs)).toBe(offsetMs);
  },
);
