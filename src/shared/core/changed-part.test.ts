import { expect, test } from "vitest";
import { findChangedRange } from "./changed-part.ts";

test.each([
  ["abc", "abc", "", ""],
  ["abc", "ac", "b", ""],
  ["ac", "abc", "", "b"],
  ["abcd", "acbd", "bc", "cb"],
  ["aa", "a", "a", ""],
  ["", "ab", "", "ab"],
])(
  "the difference between %j and %j is found to be %j replaced by %j",
  (former, next, left, came) => {
    const { start, formerEnd, nextEnd } = findChangedRange([...former], [...next]);
    expect([former.slice(start, formerEnd), next.slice(start, nextEnd)]).toEqual([left, came]);
  },
);
