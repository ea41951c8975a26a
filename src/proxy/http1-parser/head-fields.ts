import { hasNameAt, KNOWN_NAME_PATTERN } from "./known-names.ts";

/** Bit flags for the characters that RFC 9110 allows in a field's name (5.6.2) and value (5.5). */
const NAME = 1;
const VALUE = 2;
const CLASSES = new Uint8Array(256);
for (const character of "!#$%&'*+-.^_`|~") CLASSES[character.charCodeAt(0)] = NAME;
for (let code = 0; code < 256; code++) {
  const isWord = /[0-9A-Za-z]/.test(String.fromCharCode(code));
  const isText = code === 9 || (code >= 32 && code !== 127);
  CLASSES[code] = (CLASSES[code] ?? 0) | (isWord ? NAME : 0) | (isText ? VALUE : 0);
}

/** Matches a valid field line. A regex is five times faster than a loop, which matters for tokens and cookies. */
const FIELD_LINE = /[!#$%&'*+.^`|~\w-]+:[\t -~\x80-\xff]*\r\n/y;

/** Matches consecutive lines that the proxy only copies. Unusual characters are left to the slower `FIELD_LINE`. */
const COPIED_LINES = new RegExp(`(?:(?!(?:${KNOWN_NAME_PATTERN}):)[\\w-]+:[ -~]*\\r\\n)*`, "iy");

const TAB = 9;
const LF = 10;
const CR = 13;
const SPACE = 32;
const COLON = 58;

export function isFieldNameChar(code: number): boolean {
  return ((CLASSES[code] ?? 0) & NAME) !== 0;
}

export function isFieldValueChar(code: number): boolean {
  return ((CLASSES[code] ?? 0) & VALUE) !== 0;
}

/** Whether the bytes can be the start of a valid head: no control characters, and no CR or LF alone. */
export function canBeginHead(bytes: Uint8Array, from: number): boolean {
  for (let at = from; at < bytes.length; at++) {
    if (isFieldValueChar(bytes[at] ?? 0)) continue;
    if (bytes[at] !== CR) return false;
    at++;
    if (at < bytes.length && bytes[at] !== LF) return false;
  }
  return true;
}

/**
 * Reads the fields of a head one by one. Rejects lines that another recipient could interpret differently: a space
 * before the colon, a folded line, a bare CR or LF, a control character. Source: RFC 9112, 5.
 * Uses positions instead of strings, because most fields are only copied.
 */
export class HeadFieldReader {
  lineStart = 0;
  nameEnd = 0;
  /** Start and end of the value, without the surrounding spaces. */
  valueStart = 0;
  valueEnd = 0;
  /** Position after the line's CRLF. */
  lineEnd = 0;
  /** Why `next` rejected a line; `""` if it did not. */
  fault = "";
  #text = "";
  #end = 0;

  /**
   * @param text one character per byte.
   * @param start of the first field's line.
   * @param end position after the CRLF of the last line.
   */
  begin(text: string, start: number, end: number): void {
    this.#text = text;
    this.#end = end;
    this.lineEnd = start;
    this.fault = "";
  }

  /** @returns `false` after the last field, and for an invalid one, which `fault` explains. */
  next(): boolean {
    if (this.lineEnd >= this.#end) return false;
    const text = this.#text;
    const start = this.lineEnd;
    FIELD_LINE.lastIndex = start;
    if (!FIELD_LINE.test(text)) return this.#refuse(start);
    this.lineStart = start;
    this.lineEnd = FIELD_LINE.lastIndex;
    this.nameEnd = text.indexOf(":", start);
    let at = this.nameEnd + 1;
    while (isSpace(text.charCodeAt(at))) at++;
    this.valueStart = at;
    at = this.lineEnd - 2;
    while (at > this.valueStart && isSpace(text.charCodeAt(at - 1))) at--;
    this.valueEnd = at;
    return true;
  }

  /** Like `next`, but validates and skips most fields without a known name in one step. The text must end with the head. */
  nextKnown(): boolean {
    COPIED_LINES.lastIndex = this.lineEnd;
    COPIED_LINES.test(this.#text);
    this.lineEnd = COPIED_LINES.lastIndex;
    return this.next();
  }

  /** Whether at most one space precedes the value and none follows it, so that all recipients read the same value. */
  get isPlain(): boolean {
    const spaces = this.valueStart - this.nameEnd - 1;
    const isOneSpace = spaces === 1 && this.#text.charCodeAt(this.valueStart - 1) === SPACE;
    return (spaces === 0 || isOneSpace) && this.valueEnd + 2 === this.lineEnd;
  }

  /** Whether the current field has this name, ignoring case. @param name in lower case */
  is(name: string): boolean {
    return (
      this.nameEnd - this.lineStart === name.length && hasNameAt(this.#text, this.lineStart, name)
    );
  }

  /** The current field's name, in its original letter case. */
  get name(): string {
    return this.#text.slice(this.lineStart, this.nameEnd);
  }

  get value(): string {
    return this.#text.slice(this.valueStart, this.valueEnd);
  }

  #refuse(start: number): false {
    let at = start;
    while (isFieldNameChar(this.#text.charCodeAt(at))) at++;
    const code = this.#text.charCodeAt(at);
    if (at > start && code === COLON)
      this.fault = `the header ${this.#text.slice(start, at)} holds a control character`;
    else if (at === start && isSpace(code)) this.fault = "a header is folded over two lines";
    else if (isSpace(code)) this.fault = "there is a space in a header's name or after it";
    else this.fault = "a line of the head is not a header";
    return false;
  }
}

/** Removes spaces and tabs at both ends. `trim` removes more characters, which other recipients keep. */
export function trimSpacesAndTabs(text: string): string {
  let start = 0;
  let end = text.length;
  while (isSpace(text.charCodeAt(start))) start++;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}

function isSpace(code: number): boolean {
  return code === SPACE || code === TAB;
}
