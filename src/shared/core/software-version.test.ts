import { expect, test } from "vitest";
import { isSameBuild, softwareVersionOf } from "./software-version.ts";

test("a version carries a known commit", () => {
  expect(
    ["abc-dirty", "unknown", "a b", undefined].map((one) => softwareVersionOf("0.4.0", one)),
  ).toEqual(["0.4.0+abc-dirty", "0.4.0", "0.4.0", "0.4.0"]);
});

test.each([
  ["0.4.0+abc", "0.4.0+abd", false],
  ["0.4.0+abc", "0.3.0", false],
  ["0.4.0+abc", "0.4.0", true],
  ["0.4.0+abc", "0.4.0+abcdef", true],
])("%s and %s are the same build: %s", (a, b, isSame) => {
  expect([isSameBuild(a, b), isSameBuild(b, a)]).toEqual([isSame, isSame]);
});
