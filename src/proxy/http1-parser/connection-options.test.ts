import { expect, test } from "vitest";
import { parseConnectionHeader } from "./connection-options.ts";

test.each([
  { value: " \tClose , x-one", isClose: true, fields: ["x-one"] },
  // JavaScript treats some bytes above 0x7f as spaces, unlike HTTP.
  { value: "x-one, \u00a0close", isClose: false, fields: ["x-one", "\u00a0close"] },
])(
  "the Connection header $value is split into options at HTTP whitespace only",
  ({ value, isClose, fields }) => {
    const options = parseConnectionHeader(value);
    expect(options.isClose).toBe(isClose);
    expect([...options.fields]).toEqual(fields);
  },
);
