import { expect, test } from "vitest";
import { HeadFieldReader, isFieldNameChar, isFieldValueChar } from "./head-fields.ts";
import { findKnownHeaderName } from "./known-names.ts";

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

test("nextKnown skips neither an invalid line nor a known name in any spelling", () => {
  const reader = new HeadFieldReader();
  const readWith = (step: "next" | "nextKnown", text: string) => {
    const names = [];
    reader.begin(text, 0, text.length - 2);
    while (reader[step]()) names.push(findKnownHeaderName(text, reader.lineStart, reader.nameEnd));
    return `${names.filter(Boolean)} ${reader.fault}`;
  };
  for (let code = 0; code < 256; code++) {
    const one = String.fromCharCode(code);
    for (const line of [
      `${one}a: b`,
      `a: b${one}c`,
      `Ho${one}T: a`,
      `X${one}Weir${one}Caller: a`,
    ]) {
      const text = `a: b\r\n${line}\r\nc: d\r\nTE: e\r\n\r\n`;
      expect(readWith("nextKnown", text), text).toBe(readWith("next", text));
    }
  }
});
