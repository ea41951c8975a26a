import { expect, test } from "vitest";
import { parseEnvironmentFile, parseEnvironmentProperty } from "./unit-text.ts";

test.each([
  ["A=1\n# A=2\n; A=3\n", "1"],
  ["A=1\n A = two words # kept \r\n", "two words # kept"],
  ["A=one\\\ntwo", "onetwo"],
  ["A='x\\y\nB=1'", "x\\y\nB=1"],
  ['A="a \\"b\\" \\n"', 'a "b" \\n'],
  ["A=\n", ""],
])("a systemd environment file with the content %j sets the variable A to %j", (text, value) => {
  expect(parseEnvironmentFile(text)).toEqual({ A: value });
});

test("parseEnvironmentProperty reads a quoted assignment whose value contains a space", () => {
  expect(parseEnvironmentProperty('A=1 "B=two words"')).toEqual({ A: "1", B: "two words" });
});
