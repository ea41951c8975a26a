import { expect, test } from "vitest";
import { HeaderReader } from "./header-reader.ts";

/** @returns the block's fields, and the error if it cannot be decoded. */
function read(reader: HeaderReader, hex: string): string[] {
  const bytes = Buffer.from(hex.replaceAll(" ", ""), "hex");
  // Bytes around the block must have no effect.
  const around = Buffer.alloc(8, 0xff);
  reader.begin(Buffer.concat([around, bytes, around]), 8, 8 + bytes.length);
  const fields: string[] = [];
  while (reader.next()) fields.push(`${reader.name.text}: ${reader.value}`);
  if (reader.fault !== "") fields.push(`! ${reader.fault}`);
  return fields;
}

const REQUESTS = [
  [":method: GET", ":scheme: http", ":path: /", ":authority: www.example.com"],
  [
    ":method: GET",
    ":scheme: http",
    ":path: /",
    ":authority: www.example.com",
    "cache-control: no-cache",
  ],
  [
    ":method: GET",
    ":scheme: https",
    ":path: /index.html",
    ":authority: www.example.com",
    "custom-key: custom-value",
  ],
];

const ANSWERS = [
  [
    ":status: 302",
    "cache-control: private",
    "date: Mon, 21 Oct 2013 20:13:21 GMT",
    "location: https://www.example.com",
  ],
  [
    ":status: 307",
    "cache-control: private",
    "date: Mon, 21 Oct 2013 20:13:21 GMT",
    "location: https://www.example.com",
  ],
  [
    ":status: 200",
    "cache-control: private",
    "date: Mon, 21 Oct 2013 20:13:22 GMT",
    "location: https://www.example.com",
    "content-encoding: gzip",
    "set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1",
  ],
];

/** Sets the dynamic table to 256 bytes for the response examples, so that old entries are evicted. */
const REMEMBERS_256_BYTES = "3fe101";

test.each([
  {
    example: "C.2.1",
    blocks: ["400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572"],
    fields: [["custom-key: custom-header"]],
  },
  {
    example: "C.2.2",
    blocks: ["040c 2f73 616d 706c 652f 7061 7468"],
    fields: [[":path: /sample/path"]],
  },
  {
    example: "C.2.3",
    blocks: ["1008 7061 7373 776f 7264 0673 6563 7265 74"],
    fields: [["password: secret"]],
  },
  { example: "C.2.4", blocks: ["82"], fields: [[":method: GET"]] },
  {
    example: "C.3",
    blocks: [
      "8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d",
      "8286 84be 5808 6e6f 2d63 6163 6865",
      "8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65",
    ],
    fields: REQUESTS,
  },
  {
    example: "C.4",
    blocks: [
      "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff",
      "8286 84be 5886 a8eb 1064 9cbf",
      "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf",
    ],
    fields: REQUESTS,
  },
  {
    example: "C.5",
    blocks: [
      `${REMEMBERS_256_BYTES} 4803 3330 3258 0770 7269 7661 7465 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3120 474d 546e 1768 7474 7073 3a2f 2f77 7777 2e65 7861 6d70 6c65 2e63 6f6d`,
      "4803 3330 37c1 c0bf",
      "88c1 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3220 474d 54c0 5a04 677a 6970 7738 666f 6f3d 4153 444a 4b48 514b 425a 584f 5157 454f 5049 5541 5851 5745 4f49 553b 206d 6178 2d61 6765 3d33 3630 303b 2076 6572 7369 6f6e 3d31",
    ],
    fields: ANSWERS,
  },
  {
    example: "C.6",
    blocks: [
      `${REMEMBERS_256_BYTES} 4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3`,
      "4883 640e ffc1 c0bf",
      "88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d d7f2 e6c7 b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106 3d50 07",
    ],
    fields: ANSWERS,
  },
])("example $example of RFC 7541 is decoded", ({ blocks, fields }) => {
  const reader = new HeaderReader();
  expect(blocks.map((block) => read(reader, block))).toEqual(fields);
});

test.each([
  { what: "index 0", hex: "80", because: "a missing field" },
  { what: "an index without an entry", hex: "be", because: "a missing field" },
  { what: "a name without an entry", hex: "7e 01 61", because: "a missing name" },
  { what: "an incomplete index", hex: "ff ff", because: "a missing field" },
  {
    what: "an index that is too large",
    hex: "ff ff ff ff ff ff ff 0f",
    because: "a missing field",
  },
  { what: "half a name", hex: "00 05 61", because: "an invalid name" },
  {
    what: "a name with an invalid encoding",
    hex: "00 81 00 00",
    because: "an invalid name",
  },
  { what: "a name without a value", hex: "00 01 61", because: "ends inside a value" },
  { what: "half a value", hex: "04 05 61", because: "ends inside a value" },
  { what: "a value with an incomplete length", hex: "04 7f ff", because: "ends inside a value" },
  {
    what: "a value with an invalid encoding",
    hex: "04 81 00",
    because: "invalid Huffman encoding",
  },
  { what: "a value with too much padding", hex: "04 82 1f ff", because: "invalid Huffman" },
  { what: "a larger table than allowed", hex: "3f e2 1f", because: "larger than allowed" },
  { what: "a table without a size", hex: "3f 80", because: "larger than allowed" },
  { what: "a change of the table after a field", hex: "82 20", because: "changes in its middle" },
])("an HPACK header block with $what cannot be decoded", ({ hex, because }) => {
  expect(read(new HeaderReader(), hex).at(-1)).toMatch(new RegExp(`^! .*${because}`));
});

test.each([
  { what: "plain", hex: "04 03 610a62" },
  { what: "Huffman-coded", hex: "04 84 ffff fff3" },
  { what: "indexed", hex: "44 01 0a be" },
])("the header reader checks values for control characters: $what", ({ hex }) => {
  const reader = new HeaderReader();
  read(reader, hex);
  expect(reader.hasControls).toBe(true);
  read(reader, "04 03 610962");
  expect(reader.hasControls).toBe(false);
});

test("a header field can be copied to another connection unless it refers to the dynamic table", () => {
  const reader = new HeaderReader();
  const isPortable = (hex: string) => {
    read(reader, hex);
    return reader.isPortable;
  };
  expect(isPortable("40 01 61 01 62")).toBe(true);
  expect(isPortable("82")).toBe(true);
  expect(isPortable("44 01 2f")).toBe(true);
  expect(isPortable("be")).toBe(false);
  expect(isPortable("7e 01 63")).toBe(false);
  expect(isPortable("0f 2f 01 63")).toBe(false);
});

test("the header reader decodes a field marked for indexing even if the dynamic table has size 0", () => {
  const reader = new HeaderReader();
  expect(read(reader, "20 40 01 61 01 62")).toEqual(["a: b"]);
  expect(read(reader, "40 01 61 01 62")).toEqual(["a: b"]);
  expect(read(reader, "be").at(-1)).toContain("a missing field");
});

test.each([
  { what: "fields", reference: "be" },
  { what: "names", reference: "7e 00" },
])(
  "the header reader rejects a block that expands too much by repeating long indexed $what",
  ({ reference }) => {
    const reader = new HeaderReader();
    // The field's name and value are 1,000 bytes each.
    const long = `7f e906 ${"61".repeat(1_000)}`;
    expect(read(reader, `40 ${long} ${long}`)).toHaveLength(1);
    expect(read(reader, reference.repeat(10)).at(-1)).not.toContain("!");
    const fields = read(reader, reference.repeat(1_000));
    expect(fields.at(-1)).toBe("! it repeats earlier fields too often");
    expect(fields.length).toBeLessThan(40);
  },
);
