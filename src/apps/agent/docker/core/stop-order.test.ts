import { expect, test } from "vitest";
import { groupCallersFirst } from "./stop-order.ts";

test.each<[Record<string, string[]>, string[][]]>([
  [{}, []],
  [{ c: ["remote"], b: ["b", "c"], a: ["b", "c"], d: [] }, [["a", "d"], ["b"], ["c"]]],
  [{ a: ["b"], b: ["c"], c: ["b", "d"], d: [] }, [["a"], ["b", "c"], ["d"]]],
])("services with the calls %j stop in the groups %j", (calls, groups) => {
  expect(groupCallersFirst(new Map(Object.entries(calls)))).toEqual(groups);
});
