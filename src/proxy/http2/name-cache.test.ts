import { expect, test } from "vitest";
import { decodeFieldName } from "./name-cache.ts";

const decode = (bytes: Buffer, isCoded = false) =>
  decodeFieldName(bytes, 0, bytes.length, isCoded)?.text;

test("header names with the same hash are not confused", () => {
  const names = ["te", "uF", "\0te", "te"];
  expect(names.map((name) => decode(Buffer.from(name)))).toEqual(names);
});

test("the same bytes are different names with and without the Huffman code", () => {
  const bytes = Buffer.from("9bd9ab", "hex");
  expect([decode(bytes, true), decode(bytes)]).toEqual(["gzip", "\x9b\xd9\xab"]);
});
