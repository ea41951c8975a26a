/** `from` or `to` is omitted if that spec lacks the field. */
export interface SpecDifference {
  /** The path of the field, for example `spec.labels[0].weight`. */
  readonly field: string;
  readonly from?: unknown;
  readonly to?: unknown;
}

/** Lists the fields in which two specs differ. Each spec is JSON, or `""` if there is no spec. */
export function specDifferences(from: string, to: string): SpecDifference[] {
  const [before, after] = [valuesIn(from), valuesIn(to)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .map((field) => ({ field, from: before.get(field), to: after.get(field) }))
    .filter((one) => JSON.stringify(one.from) !== JSON.stringify(one.to));
}

function valuesIn(json: string): Map<string, unknown> {
  return new Map(json === "" ? [] : leaves("spec", JSON.parse(json)));
}

function* leaves(field: string, value: unknown): Generator<[string, unknown]> {
  const entries = typeof value === "object" && value !== null ? Object.entries(value) : [];
  if (entries.length === 0) yield [field, value];
  for (const [key, inner] of entries) {
    const isWord = !Array.isArray(value) && /^[\w-]+$/.test(key);
    const index = Array.isArray(value) ? key : JSON.stringify(key);
    yield* leaves(isWord ? `${field}.${key}` : `${field}[${index}]`, inner);
  }
}
