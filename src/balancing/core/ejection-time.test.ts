import { expect, test } from "vitest";
import { countConsecutiveFailures, ejectionMs } from "./ejection-time.ts";

test.each([
  { failures: 1, random: 0, ms: 1_000 },
  { failures: 2, random: 0, ms: 2_000 },
  { failures: 4, random: 0, ms: 8_000 },
  { failures: 6, random: 0, ms: 30_000 },
  { failures: 5_000, random: 0, ms: 30_000 },
  { failures: 1, random: 0.5, ms: 900 },
])("after $failures failures an endpoint is ejected for $ms ms", ({ failures, random, ms }) => {
  expect(ejectionMs(failures, () => random)).toBe(ms);
});

test("a failure soon after an ejection has ended continues the endpoint's failure streak", () => {
  expect(countConsecutiveFailures(3, 29_999)).toBe(4);
  expect(countConsecutiveFailures(3, 30_000)).toBe(1);
  expect(countConsecutiveFailures(0, Number.POSITIVE_INFINITY)).toBe(1);
});
