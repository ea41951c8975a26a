/** A value with at most this many members, at all depths together, is encoded in one piece. */
const MEMBERS_A_PIECE = 500;

const INDENT = "  ";

/** Returns the indented JSON of a page. */
export function jsonText(value: unknown): string {
  return `${stringify(value)}\n`;
}

/** Yields the same text as `jsonText` in short pieces, wherever the value has its long lists. */
export function* jsonPieces(value: unknown): Generator<string> {
  yield* piecesOf(value, "\n");
  yield "\n";
}

/** @param lineBreak with the indentation of the value's own line */
function* piecesOf(value: unknown, lineBreak: string): Generator<string> {
  if (roomAfter(value, MEMBERS_A_PIECE) >= 0) {
    yield (stringify(value) ?? "null").replaceAll("\n", lineBreak);
    return;
  }
  const inner = lineBreak + INDENT;
  const isList = Array.isArray(value);
  const [open, close] = isList ? "[]" : "{}";
  let count = 0;
  // The members are copied, because the value may change between two pieces.
  for (const [key, member] of isList ? [...value].entries() : fieldsOf(value)) {
    if (member === undefined && !isList) continue;
    yield `${count++ === 0 ? open : ","}${inner}${isList ? "" : `${JSON.stringify(key)}: `}`;
    yield* piecesOf(member, inner);
  }
  yield `${count === 0 ? open : lineBreak}${close}`;
}

function fieldsOf(value: unknown): [string, unknown][] {
  return Object.entries(jsonValue("", value) as object);
}

/** Subtracts the value's members at all depths from `room`. Stops as soon as the result is negative. */
function roomAfter(value: unknown, room: number): number {
  if (typeof value !== "object" || value === null || "toJSON" in value) return room;
  let left = room;
  for (const member of membersOf(value)) {
    left = roomAfter(member, left - 1);
    if (left < 0) break;
  }
  return left;
}

function membersOf(value: object): Iterable<unknown> {
  if (Array.isArray(value)) return value;
  return value instanceof Map ? value.values() : Object.values(value);
}

/** Returns `undefined` for a value that JSON omits. */
function stringify(value: unknown): string | undefined {
  return JSON.stringify(value, jsonValue, INDENT);
}

/** A `JSON.stringify` replacer for Maps and bigints, which JSON does not support. */
function jsonValue(_key: string, value: unknown): unknown {
  if (value instanceof Map) return Object.fromEntries(value);
  return typeof value === "bigint" ? value.toString() : value;
}
