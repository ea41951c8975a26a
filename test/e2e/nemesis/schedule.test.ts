import { expect, test } from "vitest";
import { FAULT_KINDS, faultScheduleForSeed } from "./schedule.ts";

const inBothModes = (seed: number) => [
  ...faultScheduleForSeed(seed),
  ...faultScheduleForSeed(seed, true),
];

test("the schedules of seeds 1 to 5 include every fault kind, and a fault longer than five minutes", () => {
  const faults = [1, 2, 3, 4, 5].flatMap(inBothModes);
  expect(new Set(faults.map(({ kind }) => kind))).toEqual(new Set(FAULT_KINDS));
  expect(faults.some(({ forMs }) => forMs > 360_000)).toBe(true);
});

test("every generated fault schedule ends within seven minutes", () => {
  const faults = Array.from({ length: 200 }, (_, seed) => inBothModes(seed)).flat();
  expect(faults.filter(({ atMs, forMs }) => atMs + forMs > 420_000)).toEqual([]);
});

test("a fault schedule gives a cluster with built-in NATS time to recover between two disk losses", () => {
  for (let seed = 0; seed < 500; seed++) {
    let losses = 0;
    for (const { kind, awaitsRedundancy } of faultScheduleForSeed(seed, true)) {
      if (awaitsRedundancy) losses = 0;
      if (/^(wipe|restore|rebuild)/.test(kind)) expect(++losses, `seed ${seed}`).toBe(1);
    }
  }
});
