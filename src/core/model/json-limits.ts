import { invalidArgument } from "./violations.ts";

/** Real messages have five levels. Code that walks a value recurses, and would run out of stack. */
const MAX_DEPTH = 32;

/** One registration with its metadata and checks has some hundred. Each invalid one costs a validator a kilobyte. */
const MAX_VALUES = 10_000;

/**
 * Measures a JSON text before it is parsed.
 * @returns the limit that it exceeds, in words; `undefined` within them, whether it is valid JSON or not
 */
export function jsonExcess(text: string, maxValues = MAX_VALUES): string | undefined {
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

/** Call it before a request's body is parsed. @throws MeshError INVALID_ARGUMENT that names the limit */
export function limitJson(body: string, maxValues?: number): void {
  const description = jsonExcess(body, maxValues);
  if (description !== undefined) throw invalidArgument([{ field: "body", description }]);
}

/** Any JSON value as text. `String` would throw for an object with a field `toString`. */
export function jsonText(value: unknown): string {
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

/** Spares nearly all requests the loop over their characters. */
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
