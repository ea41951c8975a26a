import { hash32 } from "../../core/model/hash.ts";

/** Enough for the services and releases of a large fleet; some megabytes at most. */
const MAX_VALUES = 4_096;

/** Longer values are rarely the same for two instances. */
const MAX_CHARACTERS = 512;

/**
 * Finds equal values that many instances have, such as labels and ports, so that memory holds them once: they are
 * half of an instance. The values must not be changed.
 *
 * @param partsOf gives equal parts for equal values only.
 * @returns a function that returns an equal value from an earlier call, or else its argument.
 */
export function sharing<Value>(
  partsOf: (value: Value) => readonly (string | number)[],
): (value: Value) => Value {
  // By hash, because a key of the joined parts costs more than decoding them did.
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
