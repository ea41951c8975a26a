/** Up to this length a loop is faster than a call into Node. */
const LOOPED_BYTES = 32;

/** Copies `source` from `from` to `to` into `target`, which must have room for it. */
export function copyBytes(
  source: Buffer,
  from: number,
  to: number,
  target: Buffer,
  at: number,
): void {
  if (to - from > LOOPED_BYTES) {
    source.copy(target, at, from, to);
    return;
  }
  for (let i = from, j = at; i < to; i++, j++) target[j] = source[i] ?? 0;
}

/** Whether the range starts with `prefix`. A loop, because calling `Buffer.compare` costs more than 100 comparisons. */
export function startsWithBytes(
  bytes: Buffer,
  from: number,
  to: number,
  prefix: Uint8Array,
): boolean {
  const { length } = prefix;
  if (to - from < length) return false;
  for (let i = 0; i < length; i++) if (prefix[i] !== bytes[from + i]) return false;
  return true;
}
