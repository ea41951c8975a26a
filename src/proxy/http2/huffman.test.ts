import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeHuffman, huffmanHasControlChars } from "./huffman.ts";

/** Source: RFC 7541, C.4 and C.6. */
const EXAMPLES: readonly (readonly [text: string, hex: string])[] = [
  ["www.example.com", "f1e3c2e5f23a6ba0ab90f4ff"],
  ["no-cache", "a8eb10649cbf"],
  ["custom-key", "25a849e95ba97d7f"],
  ["custom-value", "25a849e95bb8e8b4bf"],
  ["302", "6402"],
  ["307", "640eff"],
  ["private", "aec3771a4b"],
  ["Mon, 21 Oct 2013 20:13:21 GMT", "d07abe941054d444a8200595040b8166e082a62d1bff"],
  ["https://www.example.com", "9d29ad171863c78f0b97c8e9ae82ae43d3"],
  ["gzip", "9bd9ab"],
  ["", ""],
];

test.each(EXAMPLES)("the Huffman decoder reads %j from %s at a buffer offset", (text, hex) => {
  const bytes = Buffer.from(`00${hex}00`, "hex");
  expect(decodeHuffman(bytes, 1, bytes.length - 1)).toBe(text);
  expect(huffmanHasControlChars(bytes, 1, bytes.length - 1)).toBe(false);
});

test.each([
  { what: "is padded with zeros", hex: "18" },
  { what: "is padded with eight ones", hex: "1fff" },
  { what: "is padding only", hex: "ff" },
  { what: "contains the end-of-string symbol", hex: "fffffffcff" },
  { what: "ends inside a code word", hex: "fffe" },
])("a Huffman encoding that $what is invalid", ({ hex }) => {
  const bytes = Buffer.from(hex, "hex");
  expect(decodeHuffman(bytes, 0, bytes.length)).toBeUndefined();
  expect(huffmanHasControlChars(bytes, 0, bytes.length)).toBeUndefined();
});

/** Code words from RFC 7541, padded with ones. */
test.each([
  { character: "\0", hex: "ffc7", isControl: true },
  { character: "\t", hex: "ffffea", isControl: false },
  { character: "\n", hex: "fffffff3", isControl: true },
  { character: "\r", hex: "fffffff7", isControl: true },
  { character: "\x7f", hex: "ffffffcf", isControl: true },
  { character: "\xff", hex: "fffffbbf", isControl: false },
])(
  "huffmanHasControlChars for the encoded character $character returns $isControl",
  ({ character, hex, isControl }) => {
    const bytes = Buffer.from(hex, "hex");
    expect(decodeHuffman(bytes, 0, bytes.length)).toBe(character);
    expect(huffmanHasControlChars(bytes, 0, bytes.length)).toBe(isControl);
  },
);

test("the Huffman validator agrees with the decoder, also on long code words", async () => {
  const byte = fc.oneof(fc.nat(255), fc.constantFrom(0xff, 0xff, 0xff, 0xfe, 0xfb, 0xf7));
  await fc.assert(
    fc.property(fc.array(byte, { maxLength: 8 }), (numbers) => {
      const bytes = Buffer.from(numbers);
      const text = decodeHuffman(bytes, 0, bytes.length);
      const hasControls = text === undefined ? undefined : /[^\t -~\x80-\xff]/.test(text);
      return huffmanHasControlChars(bytes, 0, bytes.length) === hasControls;
    }),
    { numRuns: 5_000, examples: [[[0xff, 0xff, 0xff, 0xfb]], [[0xff, 0xff, 0xff, 0xff, 0x1f]]] },
  );
});
