import { expect, test } from "vitest";
import { ejectionMs } from "./ejection-time.ts";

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
