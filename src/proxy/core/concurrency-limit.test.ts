import { expect, test } from "vitest";
import { ConcurrencyLimit } from "./concurrency-limit.ts";

test("the concurrency limit falls after overload rejections, and recovers afterwards", () => {
  const limit = new ConcurrencyLimit();
  expect(limit.allows(5_000)).toBe(true);
  for (let inFlight = 300; inFlight > 200; inFlight--) limit.requestShed(inFlight);
  expect([limit.allows(199), limit.allows(200)]).toEqual([true, false]);
  limit.secondPassed();
  expect([limit.allows(219), limit.allows(221)]).toEqual([true, false]);
  limit.secondPassed();
  expect(limit.isActive).toBe(true);
  limit.secondPassed();
  expect(limit.isActive).toBe(false);
});

test("overload rejections never lower the concurrency limit below its minimum", () => {
  const limit = new ConcurrencyLimit();
  limit.requestShed(1);
  expect(limit.allows(31)).toBe(true);
});
