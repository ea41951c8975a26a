import { expect, test } from "vitest";
import { HeadFieldReader, isFieldNameChar, isFieldValueChar } from "./head-fields.ts";

function isValid(line: string): boolean {
  const reader = new HeadFieldReader();
  reader.begin(line, 0, line.length);
  return reader.next();
}

test("the head parser accepts exactly the characters that are valid in header names and values", () => {
  for (let code = 0; code <= 256; code++) {
    const character = String.fromCharCode(code);
    expect(isValid(`${character}a: b\r\n`), `${code} in a name`).toBe(isFieldNameChar(code));
    expect(isValid(`a: b${character}c\r\n`), `${code} in a value`).toBe(isFieldValueChar(code));
  }
});
