import { expect, test } from "vitest";
import { SharedBuffer } from "./shared-buffer.ts";

test("a SharedBuffer view is a Buffer that shows the current bytes of its range", () => {
  const buffer = new SharedBuffer(1_024);
  const view = buffer.view(2, 5);
  buffer.whole.write("abcdefg");
  expect(view).toStrictEqual(Buffer.from("cde"));
});
