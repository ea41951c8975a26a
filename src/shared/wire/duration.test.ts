import * as fc from "fast-check";
import { expect, test } from "vitest";
import { durationToMs, msToDuration } from "./duration.ts";

test.each([
  { ms: 0, seconds: 0n, nanos: 0 },
  { ms: 15_000, seconds: 15n, nanos: 0 },
  { ms: 1_500, seconds: 1n, nanos: 500_000_000 },
  { ms: 0.25, seconds: 0n, nanos: 250_000 },
  { ms: -1_500, seconds: -1n, nanos: -500_000_000 },
  { ms: 999.999_999_9, seconds: 1n, nanos: 0 },
])(
  "$ms ms converts to a protobuf Duration of $seconds s and $nanos ns",
  ({ ms, seconds, nanos }) => {
    expect(msToDuration(ms)).toEqual({ seconds, nanos });
  },
);

test("an unset duration converts to undefined", () => {
  expect(durationToMs(undefined)).toBeUndefined();
});

test("whole milliseconds round-trip through a protobuf Duration", async () => {
  const anyMs = fc.integer({ min: -1_000_000_000_000, max: 1_000_000_000_000 });
  await fc.assert(fc.property(anyMs, (ms) => durationToMs(msToDuration(ms)) === ms));
});
