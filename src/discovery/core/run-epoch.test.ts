import { expect, test } from "vitest";
import { epochOfRun } from "./run-epoch.ts";

test("epochs differ between replicas started in the same millisecond, and between runs of one replica", () => {
  const epochs = [epochOfRun("a", 7), epochOfRun("b", 7), epochOfRun("a", 8)];
  expect(new Set(epochs).size).toBe(3);
  expect(epochOfRun("a", 7)).toBe(epochs[0]);
  for (const epoch of epochs) expect(Number.isSafeInteger(epoch)).toBe(true);
});
