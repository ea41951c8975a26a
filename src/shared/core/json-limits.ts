import { invalidArgument } from "./violations.ts";

/** The nesting limit, which protects recursive code from a stack overflow. Real messages have five levels. */
const MAX_DEPTH = 32;

/** The limit on JSON values. A registration has a few hundred, and each invalid value costs the validator 1 KB. */
const MAX_VALUES = 10_000;

/**
 * Checks a JSON text's depth and value count before it is parsed.
 * @returns a description of the exceeded limit; `undefined` if within the limits, even for invalid JSON
 */
export function exceededJsonLimit(text: string, maxValues = MAX_VALUES): string | undefined {
  const isSmall = text.length < maxValues && hasFew(text, "{") && hasFew(text, "[");
  return isSmall ? undefined : excessOf(text, maxValues);
}

function excessOf(text: string, maxValues: number): string | undefined {
  let [depth, values] = [0, 1];
  for (let at = 0; at < text.length; at++) {
    const mark = text[at];
    if (mark === '"') at = endOfString(text, at);
    else if (mark === ",") values++;
    else if (mark === "}" || mark === "]") depth--;
    else if (mark === "{" || mark === "[") [depth, values] = [depth + 1, values + 1];
    if (depth > MAX_DEPTH) return `is nested more than ${MAX_DEPTH} levels deep`;
    if (values > maxValues) return `has more than ${maxValues} values`;
  }
  return undefined;
}

/** Enforces the JSON limits. Call before parsing a request body. @throws MeshError INVALID_ARGUMENT that names the limit */
export function checkJsonLimits(body: string, maxValues?: number): void {
  const description = exceededJsonLimit(body, maxValues);
  if (description !== undefined) throw invalidArgument([{ field: "body", description }]);
}

/** Converts any JSON value to a string. `String` would throw for an object with a `toString` field. */
export function jsonText(value: unknown): string {
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

/** Whether `mark` occurs too rarely to exceed the depth limit. Lets nearly all requests skip the full scan. */
function hasFew(text: string, mark: string): boolean {
  let count = 0;
  for (let at = text.indexOf(mark); at >= 0; at = text.indexOf(mark, at + 1)) {
    if (++count > MAX_DEPTH / 2) return false;
  }
  return true;
}

function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at;
}
