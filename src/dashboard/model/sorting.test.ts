import { expect, test } from "vitest";
import { sortedBy } from "./sorting.ts";

test("a sorted table puts rows without a value last, and compares numbers in names numerically", () => {
  const same = <T>(value: T) => value;
  expect(sortedBy([2, null, 10, 0], same, true)).toEqual([10, 2, 0, null]);
  expect(sortedBy([2, null, 10, 0], same, false)).toEqual([0, 2, 10, null]);
  expect(sortedBy(["a-10", "a-9"], same, false)).toEqual(["a-9", "a-10"]);
});
