/** Validates settings and resources, and explains each mistake in terms of the user's file. */
import type { z } from "zod";
import { closestWord } from "./closest.ts";
import { describeExpectation } from "./expected-values.ts";
import { ANY_ENTRY, ANY_NAME, keysAt, placesOfKey } from "./schema-shape.ts";

type Path = readonly PropertyKey[];

/** An invalid value at `path`, or an unknown key in the mapping at `path`. */
export type SchemaMistake =
  | { readonly path: Path; readonly description: string }
  | { readonly path: Path; readonly unknownKey: string };

export type Validated<Value> =
  | { readonly data: Value; readonly mistakes?: undefined }
  | { readonly data?: undefined; readonly mistakes: readonly SchemaMistake[] };

export function validate<Value>(schema: z.ZodType<Value>, value: unknown): Validated<Value> {
  const result = schema.safeParse(value, { error: describeExpectation, reportInput: true });
  if (result.success) return { data: result.data };
  const all = result.error.issues.flatMap((issue) => mistakesOf(issue, []));
  // List unknown keys first, because a misspelt key also causes a missing-key error.
  return { mistakes: all.sort((a, b) => Number("unknownKey" in b) - Number("unknownKey" in a)) };
}

function mistakesOf(issue: z.core.$ZodIssue, parent: Path): SchemaMistake[] {
  const path = [...parent, ...issue.path];
  if (issue.code === "unrecognized_keys")
    return issue.keys.map((unknownKey) => ({ path, unknownKey }));
  if (issue.code === "invalid_union") {
    // If only one alternative has the value's type, the user meant it, and its errors are more precise.
    const [meant, other] = issue.errors.filter((issues) => !issues.some(rejectsType));
    if (meant !== undefined && other === undefined)
      return meant.flatMap((one) => mistakesOf(one, path));
  }
  const isMissing =
    issue.input === undefined &&
    TYPE_ISSUES.includes(issue.code) &&
    /^(must|needs) /.test(issue.message);
  return [{ path, description: isMissing ? `is missing; it ${issue.message}` : issue.message }];
}

const TYPE_ISSUES: readonly string[] = ["invalid_type", "invalid_value", "invalid_union"];

function rejectsType({ code, path }: z.core.$ZodIssue): boolean {
  return path.length === 0 && TYPE_ISSUES.includes(code);
}

/** Common keys, such as `port`, are valid in many places. Only the nearest ones are likely to be meant. */
const MAX_PLACES = 6;

/** How a kind of file words its advice. */
export interface AdviceWording {
  /** The path of the schema within the file, such as `spec`. */
  readonly root?: string;
  /** The quotation mark around a suggested key. */
  readonly quote: string;
  /** The words that introduce the list of valid keys. */
  readonly listed: string;
}

/** Says how to correct an unknown key: its probable spelling, the place where it is valid, or else the valid keys. */
export function unknownKeyAdvice(
  schema: z.ZodType,
  { path, unknownKey }: Extract<SchemaMistake, { unknownKey: string }>,
  { root, quote, listed }: AdviceWording,
): string {
  const known = keysAt(schema, path);
  const places = placesOfKey(schema, unknownKey)
    .filter((place) => distance(path, place) > 0)
    .sort((a, b) => distance(path, a) - distance(path, b))
    .map((place) => placeText(root === undefined ? place : [root, ...place]));
  // A key that is valid elsewhere is more probably misplaced than misspelt twice: `port` does not mean `pool`.
  const guess = closestWord(unknownKey, known, places.length > 0 ? 1 : undefined);
  const question = `did you mean ${quote}${guess}${quote}?`;
  if (places.length === 0) return guess === undefined ? `${listed} ${known.join(", ")}` : question;
  const more = places.length > MAX_PLACES ? ", or to another mapping that has this key" : "";
  const move = `move it ${places.slice(0, MAX_PLACES).join(", or ")}${more}`;
  if (guess !== undefined) return `${question} Otherwise ${move}`;
  // The key may be in the right place under a wrong name, such as `health` for an instance's `probe`.
  return path.length === 0 ? move : `${move}; the keys allowed here are ${known.join(", ")}`;
}

/** Counts the levels by which a key would have to move. */
function distance(from: Path, to: readonly string[]): number {
  const steps = from.map((step) => (typeof step === "number" ? ANY_ENTRY : step));
  let shared = 0;
  while (shared < steps.length && (steps[shared] === to[shared] || to[shared] === ANY_NAME))
    shared++;
  return [...steps.slice(shared), ...to.slice(shared)].filter((step) => step !== ANY_ENTRY).length;
}

function placeText(place: readonly string[]): string {
  if (place.length === 0) return "to the top level";
  const name = place.filter((step) => step !== ANY_ENTRY).join(".");
  return place.at(-1) === ANY_ENTRY ? `into an entry of ${name}` : `under ${name}`;
}
