import { expect, test } from "vitest";
import { sortedBy } from "./sorting.ts";

test("rows without a value are sorted last, and numbers in names are compared numerically", () => {
  const same = <T>(value: T) => value;
  expect(sortedBy([2, null, 10, 0], same, true)).toEqual([10, 2, 0, null]);
  expect(sortedBy([2, null, 10, 0], same, false)).toEqual([0, 2, 10, null]);
  expect(sortedBy(["a-10", "a-9"], same, false)).toEqual(["a-9", "a-10"]);
});
