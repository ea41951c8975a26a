import { expect, test } from "vitest";
import { quoteUntrusted, utf8Length } from "./text.ts";

test.each([
  { text: "", bytes: 0 },
  { text: "abc", bytes: 3 },
  { text: "é", bytes: 2 },
  { text: "€", bytes: 3 },
  { text: "😀", bytes: 4 },
  { text: "\ud83d", bytes: 3 },
  { text: "\ude00\ud83d", bytes: 6 },
  { text: "a😀é€", bytes: 10 },
])("utf8Length counts $bytes bytes for $text", ({ text, bytes }) => {
  expect(utf8Length(text)).toBe(bytes);
  expect(utf8Length(text)).toBe(new TextEncoder().encode(text).length);
});

test.each([
  { text: "orders", shown: '"orders"' },
  { text: 'a"\\b', shown: '"a\\"\\\\b"' },
  { text: "a\nb\u202e\ud800", shown: '"a\\u000ab\\u202e\\ud800"' },
  { text: "x".repeat(10_240), shown: `"${"x".repeat(40)}..." (10240 characters)` },
])("untrusted text is quoted and escaped as $shown", ({ text, shown }) => {
  expect(quoteUntrusted(text)).toBe(shown);
});
