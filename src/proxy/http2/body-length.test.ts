import { expect, test } from "vitest";
import { isBodyLengthMismatch, parseContentLength, UNKNOWN_LENGTH } from "./body-length.ts";

test.each([
  { value: "0", length: 0 },
  { value: "123456789012345", length: 123_456_789_012_345 },
  { value: "007", length: Number.NaN },
  { value: "+7", length: Number.NaN },
  { value: "7, 7", length: Number.NaN },
  { value: "1e3", length: Number.NaN },
  { value: "", length: Number.NaN },
  { value: "1234567890123456", length: Number.NaN },
])("Content-Length: $value is parsed as $length", ({ value, length }) => {
  expect(parseContentLength(value, UNKNOWN_LENGTH)).toBe(length);
});

test("a repeated Content-Length is invalid, even with equal values", () => {
  expect(parseContentLength("7", 7)).toBeNaN();
  expect(parseContentLength("7", Number.NaN)).toBeNaN();
});

test.each([
  { what: "an incomplete body", left: 1, isEnd: false, isWrong: false },
  { what: "a complete body before the end", left: 0, isEnd: false, isWrong: false },
  { what: "a complete body", left: 0, isEnd: true, isWrong: false },
  { what: "a body that is too short", left: 1, isEnd: true, isWrong: true },
  { what: "a body that is too long", left: -1, isEnd: false, isWrong: true },
  { what: "no announced length", left: UNKNOWN_LENGTH, isEnd: true, isWrong: false },
])("the Content-Length check of $what reports a mismatch: $isWrong", ({ left, isEnd, isWrong }) => {
  expect(isBodyLengthMismatch(left, isEnd)).toBe(isWrong);
});
