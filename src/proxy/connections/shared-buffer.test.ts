import { expect, test } from "vitest";
import { SharedBuffer } from "./shared-buffer.ts";

test("a SharedBuffer view has the requested length and shows the current bytes", () => {
  const buffer = new SharedBuffer(1_024);
  for (const [turn, length] of [3, 3, 259, 3, 0, 1_024].entries()) {
    buffer.whole.fill(turn);
    expect(buffer.first(length)).toEqual(Buffer.alloc(length, turn));
  }
});
