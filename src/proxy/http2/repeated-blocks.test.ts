import { expect, test } from "vitest";
import { encodeLiteralField } from "./block-builder.ts";
import { HeaderReader } from "./header-reader.ts";
import { CachingRequestBlockReader } from "./repeated-blocks.ts";
import { ForwardingHeaderBuilder } from "./request-origin.ts";

const HEAD = [
  encodeLiteralField(":method", "GET"),
  encodeLiteralField(":scheme", "http"),
  encodeLiteralField(":authority", "orders.weir"),
];

/** A field that is added to the dynamic table. */
function remembered(name: string, value: string): Buffer {
  const field = encodeLiteralField(name, value);
  field[0] = 0x40;
  return field;
}

function newBlocks() {
  const reader = new HeaderReader();
  const blocks = new CachingRequestBlockReader(
    reader,
    new ForwardingHeaderBuilder("10.0.0.9", "http"),
  );
  return (...fields: readonly Buffer[]) => {
    const bytes = Buffer.concat([...HEAD, ...fields]);
    const block = blocks.read(bytes, 0, bytes.length);
    // Overwrite the bytes, to prove that the cache has copied them.
    bytes.fill(0);
    return block;
  };
}

const NEWEST = Buffer.from([0xbe]);

test("an identical HTTP/2 header block is decoded only once", () => {
  const read = newBlocks();
  const first = read(encodeLiteralField(":path", "/a"));
  expect(first?.target).toBe("/a");
  expect(read(encodeLiteralField(":path", "/a"))).toBe(first);
  expect(read(encodeLiteralField(":path", "/b"))?.target).toBe("/b");
  expect(read(encodeLiteralField(":path", "/a"))?.target).toBe("/a");
});

test("identical header bytes are decoded again after the HPACK dynamic table changes", () => {
  const read = newBlocks();
  read(remembered(":path", "/a"));
  expect(read(NEWEST)?.target).toBe("/a");
  expect(read(NEWEST)?.target).toBe("/a");
  read(remembered(":path", "/b"));
  expect(read(NEWEST)?.target).toBe("/b");
});

test("a header block that adds to the HPACK dynamic table is never served from the cache", () => {
  const read = newBlocks();
  for (let count = 0; count < 3; count++) read(remembered(":path", `/${count}`));
  read(remembered(":path", "/same"));
  read(remembered(":path", "/same"));
  // Both `/same` entries were added, so the third latest entry is `/2`.
  expect(read(Buffer.from([0xbe + 2]))?.target).toBe("/2");
});

test("an undecodable header block is rejected each time, and is not mistaken for the cached previous block", () => {
  const read = newBlocks();
  expect(read(encodeLiteralField(":path", "/a"))).toBeDefined();
  expect(read(NEWEST)).toBeUndefined();
  expect(read(NEWEST)).toBeUndefined();
  expect(read(encodeLiteralField(":path", "/a"))?.target).toBe("/a");
});
