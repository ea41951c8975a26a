import { expect, test } from "vitest";
import { FAULT_KINDS, scheduleOf } from "./schedule.ts";

test("the seeds 1 to 5 have every kind of fault, and one that lasts beyond five minutes", () => {
  const faults = [1, 2, 3, 4, 5].flatMap(scheduleOf);
  expect(new Set(faults.map(({ kind }) => kind))).toEqual(new Set(FAULT_KINDS));
  expect(faults.some(({ forMs }) => forMs > 360_000)).toBe(true);
});

test("the faults of every seed end within seven minutes", () => {
  const faults = Array.from({ length: 200 }, (_, seed) => scheduleOf(seed)).flat();
  expect(faults.filter(({ atMs, forMs }) => atMs + forMs > 420_000)).toEqual([]);
});
