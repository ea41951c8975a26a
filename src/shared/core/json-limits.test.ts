import { expect, test } from "vitest";
import { checkJsonLimits, exceededJsonLimit, jsonText } from "./json-limits.ts";

const nested = (depth: number) => `${'{"a":['.repeat(depth / 2)}${"]}".repeat(depth / 2)}`;

test("JSON nesting is limited to 32 levels", () => {
  expect(exceededJsonLimit(nested(32))).toBeUndefined();
  expect(() => checkJsonLimits(`[${nested(32)}]`)).toThrow(
    "body: is nested more than 32 levels deep",
  );
});

test("the JSON value limit ignores brackets and commas inside strings", () => {
  expect(exceededJsonLimit(JSON.stringify(Array(9).fill('\\"[{,'.repeat(50))), 10)).toBeUndefined();
  expect(exceededJsonLimit(JSON.stringify(Array(10).fill(1)), 10)).toBe("has more than 10 values");
  expect(() => checkJsonLimits(JSON.stringify(Array(100).fill({})))).not.toThrow();
});

test("jsonText converts any JSON value to a string, even an object with a toString field", () => {
  expect([1.5, "a", null, { toString: 1 }].map(jsonText)).toEqual([
    "1.5",
    "a",
    "null",
    '{"toString":1}',
  ]);
});
