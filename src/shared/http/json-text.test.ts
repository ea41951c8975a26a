import { expect, test } from "vitest";
import { jsonPieces } from "./json-text.ts";

const list = Array.from({ length: 600 }, (_, i) => ({ i, text: 'a\n"b', none: undefined }));
const byName = Object.fromEntries(list.map((one) => [`"${one.i}`, one]));

test.each([
  ["is the body", list],
  ["is a field", { before: 1, none: undefined, list, empty: [], after: { a: [2] } }],
  ["is inside a short list", { services: [{ name: "a", endpoints: list }, undefined] }],
  ["is an object", byName],
  ["has only omitted fields", Object.fromEntries(list.map(({ i }) => [i, undefined]))],
])("JSON whose long list %s is written in short pieces", (_, body) => {
  const pieces = [...jsonPieces(body)];
  expect(pieces.join("")).toBe(`${JSON.stringify(body, null, 2)}\n`);
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(200);
});

test("JSON in pieces has Maps as objects, and bigints as strings", () => {
  const body = { long: new Map(Object.entries(byName)), short: new Map([["a", 1n]]) };
  expect(JSON.parse([...jsonPieces(body)].join(""))).toEqual({ long: byName, short: { a: "1" } });
});
