import { hash32 } from "../core/hash.ts";

/** The cache's capacity: enough for the services and releases of a large fleet, and a few megabytes at most. */
const MAX_VALUES = 4_096;

/** Longer values are not interned, because two instances rarely share them. */
const MAX_CHARACTERS = 512;

/**
 * Interns values that many instances share, such as labels and ports, which make up half of an instance's memory. The
 * values must not be mutated.
 * @param partsOf must return equal parts only for equal values.
 * @returns a function that returns an equal value from an earlier call, or else its argument.
 */
export function createInterner<Value>(
  partsOf: (value: Value) => readonly (string | number)[],
): (value: Value) => Value {
  // Keyed by hash, because joining the parts into a key costs more than decoding them.
  const known = new Map<number, { readonly parts: readonly unknown[]; readonly value: Value }>();
  return (value) => {
    const parts = partsOf(value);
    let hash = 0;
    let length = 0;
    for (const part of parts) {
      hash = (Math.imul(hash, 31) + (typeof part === "string" ? hash32(part) : part)) | 0;
      length += typeof part === "string" ? part.length : 1;
    }
    const former = known.get(hash);
    if (former?.parts.length === parts.length && former.parts.every((part, i) => part === parts[i]))
      return former.value;
    if (length > MAX_CHARACTERS) return value;
    if (known.size === MAX_VALUES) known.clear();
    known.set(hash, { parts, value });
    return value;
  };
}
