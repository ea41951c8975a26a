/** Fields that are removed from logged values at any depth. The JSON log format redacts the same names. */
const SECRETS: ReadonlySet<string> = new Set(["token", "authorization"]);

export function isSecretField(key: string): boolean {
  return SECRETS.has(key);
}

/** Formats a log field's value as one line of JSON, without secrets; `""` for `undefined`. */
export function toRedactedJson(value: unknown): string {
  const shown = (key: string, inner: unknown): unknown => {
    if (isSecretField(key)) return undefined;
    return typeof inner === "bigint" ? String(inner) : inner;
  };
  return JSON.stringify(value, shown) ?? "";
}
