import type { Duration } from "../../gen/google/protobuf/duration.ts";
import { MeshError } from "../core/mesh-error.ts";
import { durationToMs, msToDuration } from "./duration.ts";

/** Converts a generated message, or one of its fields, to the value that programs use, and back. */
export interface Shape<Wire, Value, Name extends string = "*"> {
  /** The property name of the converted value; `*` stands for the proto field name. */
  readonly name: Name;
  readonly read: (wire: Wire) => Value;
  readonly write: (value: Value) => Wire;
}

export type ValueOf<S> = S extends { read: (wire: never) => infer Value } ? Value : never;

interface FieldShape<Wire> {
  readonly name: string;
  readonly read: (wire: Wire) => unknown;
  readonly write: (value: never) => Wire;
}

/** Whether a field of type `T` is copied without conversion. Enums are unions of numbers, and need conversion. */
type IsPlain<T> = [T] extends [string | boolean | string[]]
  ? true
  : number extends T
    ? true
    : false;

type Fields<M> = { readonly [K in keyof M]?: FieldShape<M[K]> } & {
  readonly [K in keyof M as IsPlain<M[K]> extends true ? never : K]: FieldShape<M[K]>;
};

type NameOf<K extends string, S> = S extends { name: infer Name extends string }
  ? Name extends `*${infer Suffix}`
    ? `${K}${Suffix}`
    : Name extends `${infer Prefix}*`
      ? `${Prefix}${Capitalize<K>}`
      : Name
  : K;

type Values<M, F> = {
  readonly [K in keyof M & string as K extends keyof F ? NameOf<K, F[K]> : K]: K extends keyof F
    ? ValueOf<F[K]>
    : Readonly<M[K]>;
};

/** Builds the `Shape` of message `M`. Unlisted fields are copied; the compiler requires a shape for non-plain fields. */
export function message<M extends object>() {
  return <F extends Fields<M>>(
    fields: F & Record<Exclude<keyof F, keyof M>, never>,
  ): Shape<M, Values<M, F>> => {
    const listed = Object.entries(fields as Record<string, Shape<unknown, unknown, string>>);
    const table = new Map(
      listed.map(([key, shape]) => [key, { ...shape, name: nameOf(key, shape.name) }]),
    );
    const read = ([key, wire]: [string, unknown]) => {
      const field = table.get(key);
      return field === undefined ? [key, wire] : [field.name, field.read(wire)];
    };
    return {
      name: "*",
      read: (wire) => Object.fromEntries(Object.entries(wire).map(read)) as Values<M, F>,
      write(value) {
        // The copy keeps renamed fields under their new names too. The protobuf encoder ignores those extra fields.
        const wire: Record<string, unknown> = { ...value };
        for (const [key, { name, write }] of table) wire[key] = write(Reflect.get(value, name));
        return wire as M;
      },
    };
  };
}

function nameOf(key: string, pattern: string): string {
  return pattern.replace(
    "*",
    pattern.startsWith("*") ? key : key.replace(/^./, (first) => first.toUpperCase()),
  );
}

export function convert<Wire, Value>(
  read: (wire: Wire) => Value,
  write: NoInfer<(value: Value) => Wire>,
): Shape<Wire, Value> {
  return { name: "*", read, write };
}

export function named<const Name extends string, Wire, Value>(
  name: Name,
  shape: Shape<Wire, Value, string>,
): Shape<Wire, Value, Name> {
  return { ...shape, name };
}

export function same<T>(): Shape<T, T> {
  return convert(
    (wire: T) => wire,
    (value) => value,
  );
}

export function list<Wire, Value>({
  read,
  write,
}: Shape<Wire, Value>): Shape<Wire[], readonly Value[]> {
  return convert<Wire[], readonly Value[]>(
    (wires) => wires.map(read),
    (values) => values.map(write),
  );
}

export function optional<Wire, Value>({
  read,
  write,
}: Shape<Wire, Value>): Shape<Wire | undefined, Value | undefined> {
  return convert<Wire | undefined, Value | undefined>(
    (wire) => wire && read(wire),
    (value) => value && write(value),
  );
}

/** Wraps a shape so that reading an absent value throws. @param what completes "the response lacks ..." */
export function required<Wire, Value>(
  what: string,
  { read, write }: Shape<Wire, Value | undefined>,
): Shape<Wire, Value> {
  return convert<Wire, Value>((wire) => {
    const value = read(wire);
    if (value !== undefined) return value;
    throw new MeshError("PROTOCOL_VIOLATION", `the control plane's response lacks ${what}`);
  }, write);
}

/** A boolean field, renamed with the prefix `is`: `settled` becomes `isSettled`. */
export const flag = named("is*", same<boolean>());

export const count: Shape<bigint, number> = convert<bigint, number>(Number, (value) =>
  BigInt(Math.max(0, value)),
);

/** A duration field in milliseconds, 0 if absent. The name gets a suffix: `lag` becomes `lagMs`. */
export const millis = named(
  "*Ms",
  convert((wire: Duration | undefined) => durationToMs(wire) ?? 0, msToDuration),
);

export const optionalMillis = named(
  "*Ms",
  convert(durationToMs, (ms) => (ms === undefined ? undefined : msToDuration(ms))),
);

/** A timestamp field in milliseconds since 1970, 0 if absent. */
export const wallMillis = named(
  "*Ms",
  convert(
    (time: Date | undefined) => time?.getTime() ?? 0,
    (ms) => new Date(ms),
  ),
);

type Hyphenated<Text> = Text extends `${infer First}_${infer Rest}`
  ? `${First}-${Hyphenated<Rest>}`
  : Text;

type Word<Key, Prefix extends string> = Key extends `${Prefix}_${infer Rest}`
  ? Exclude<Hyphenated<Lowercase<Rest>>, "unspecified">
  : never;

/**
 * Converts a proto enum to strings: `LEASE_RESULT_NOT_FOUND` becomes `not-found`.
 * @param fallback the string for `UNSPECIFIED` and for unrecognized values from a newer server
 */
export function enumShape<
  Codes extends Record<string, number>,
  const Prefix extends string,
  const Fallback extends string | undefined,
>(
  codes: Codes,
  prefix: Prefix,
  fallback: Fallback,
): Shape<Codes[keyof Codes], Word<keyof Codes, Prefix> | Fallback> {
  const known = Object.entries(codes).filter(([, code]) => code > 0);
  const wordOf = (key: string) =>
    key
      .slice(prefix.length + 1)
      .toLowerCase()
      .replaceAll("_", "-");
  // V8 interns property names. Hot paths compare these words with literals, which is then a comparison of pointers.
  const pairs = Object.entries(Object.fromEntries(known.map(([key, code]) => [wordOf(key), code])));
  const words = new Map(pairs.map(([word, code]) => [code, word]));
  const byWord = new Map<unknown, number>(pairs);
  return convert(
    (code) => (words.get(code) ?? fallback) as Word<keyof Codes, Prefix> | Fallback,
    (word) => (byWord.get(word) ?? 0) as Codes[keyof Codes],
  );
}
