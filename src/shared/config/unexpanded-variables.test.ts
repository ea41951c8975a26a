import { expect, test } from "vitest";
import { unexpandedVariableWarnings } from "./unexpanded-variables.ts";

test.each([
  [`a: 1\r\nversion: \${VERSION}`, [`a.yaml:2: \${VERSION}`]],
  [`url: "a #\${KEY:-secret}"`, [`a.yaml:1: \${KEY}`]],
  [`# \${A}\na: $1 {text} # \${B}`, []],
])("the variables outside the comments of %j are reported with their lines", (text, expected) => {
  const warnings = unexpandedVariableWarnings({ path: "a.yaml", text });
  expect(warnings.map((line) => line.split(" is used as text")[0])).toEqual(expected);
});
