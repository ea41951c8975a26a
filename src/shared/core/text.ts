/** How much untrusted text a message quotes: enough to recognise it, too little to flood a log. */
const ECHO_CHARACTERS = 40;

const NOT_PRINTABLE_ASCII = /[^\x20-\x7e]/g;

const NOT_ASCII = /[\x80-\uffff]/;

/** Length in bytes as UTF-8; a lone surrogate counts as the three bytes of its replacement. */
export function utf8Length(text: string): number {
  if (!NOT_ASCII.test(text)) return text.length;
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    bytes += unit < 0x800 ? 1 : 2;
    if (isPairAt(text, i)) i++;
  }
  return bytes;
}

function isPairAt(text: string, index: number): boolean {
  if ((text.charCodeAt(index) & 0xfc00) !== 0xd800) return false;
  return (text.charCodeAt(index + 1) & 0xfc00) === 0xdc00;
}

/** Quotes and shortens the text, and escapes everything but printable ASCII: safe in logs, terminals and headers. */
export function quoteUntrusted(text: string): string {
  const start = printableAscii(text.slice(0, ECHO_CHARACTERS).replace(/["\\]/g, "\\$&"));
  return text.length <= ECHO_CHARACTERS
    ? `"${start}"`
    : `"${start}..." (${text.length} characters)`;
}

export function truncateText(text: string, maxCharacters: number): string {
  return text.length <= maxCharacters ? text : `${text.slice(0, maxCharacters).toWellFormed()}...`;
}

/** Escapes every character that is not printable ASCII, as JSON does: `\u00e9`. */
export function printableAscii(text: string): string {
  // Search first, because `replace` with a callback is slow even when nothing matches.
  return text.search(NOT_PRINTABLE_ASCII) < 0
    ? text
    : text.replace(NOT_PRINTABLE_ASCII, escapeUnit);
}

function escapeUnit(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
