import { expect, test } from "vitest";
import { StreamPace } from "./stream-pace.ts";

test.each([1, 150])("only a late confirmation slows many streams at a distance of %d ms", (ms) => {
  const pace = new StreamPace();
  for (let i = 0; i < 99; i++) pace.confirmed(ms);
  expect(pace.maxOpening(1_000)).toBe(100);
  pace.confirmed(3 * ms + 100);
  expect([pace.maxOpening(1_000), pace.maxOpening(100)]).toEqual([1, 256]);
});
