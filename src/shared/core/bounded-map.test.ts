import { expect, test } from "vitest";
import { BoundedMap } from "./bounded-map.ts";

test.each([
  ["abc", "abc"],
  ["abcd", "bcd"],
  ["abcb", "acb"],
  ["abcad", "cad"],
])("after the keys %s are set, a map of three entries holds %s", (keys, expected) => {
  const map = new BoundedMap<string, number>(3);
  for (const key of keys) map.set(key, 0);
  expect([...map.keys()].join("")).toBe(expected);
});

test("getOrInsertComputed makes an existing entry the newest", () => {
  const map = new BoundedMap<string, string>(3);
  for (const key of "abcad") map.getOrInsertComputed(key, () => key);
  expect([...map.keys()].join("")).toBe("cad");
});

test("getOrInsert and getOrInsertComputed observe the limit", () => {
  const map = new BoundedMap<string, number>(1);
  expect([map.getOrInsert("a", 1), map.getOrInsert("a", 2)]).toEqual([1, 1]);
  map.getOrInsert("b", 3);
  expect([...map]).toEqual([["b", 3]]);
  map.getOrInsertComputed("c", () => 4);
  expect([...map]).toEqual([["c", 4]]);
});
