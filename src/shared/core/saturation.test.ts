import { expect, test } from "vitest";
import { SaturationDetector } from "./saturation.ts";

test("the event loop counts as saturated after five seconds with almost no idle time", () => {
  let idleMs = 0;
  const saturation = new SaturationDetector(() => idleMs);
  expect(saturation.observe(60_000)).toBe(false);
  expect(saturation.observe(64_000)).toBe(false);
  idleMs += 400;
  expect(saturation.observe(65_000)).toBe(true);
  idleMs += 600;
  expect(saturation.observe(70_000)).toBe(false);
});
