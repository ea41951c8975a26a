const HIDDEN = "***";

/** Matches a URL's credentials up to the last `@`, because users forget to escape `@` in passwords. */
const URL_USER = /(:\/\/).*@/g;

/** Query parameters such as `?token=...`. */
const URL_SECRET = /([?&][^\s=&"']*(?:passw|secret|token|key)[^\s=&"']*=)[^\s&"']+/gi;

/** Matches a Weir token. The captured prefix, which includes the token's id, is not secret. */
const OWN_TOKEN = /(weir-(?:join|bearer|region)-\d+\.\w+\.)\S+/g;

/** Keys that probably hold a secret. Settings that end in `File` hold a path, and do not match. */
const SECRET_NAME = /(?:passw(?:or)?d|secret|token|credentials?|api.?key)$/i;

export function textWithoutSecrets(text: string): string {
  return text
    .replace(OWN_TOKEN, `$1${HIDDEN}`)
    .replace(URL_USER, `$1${HIDDEN}@`)
    .replace(URL_SECRET, `$1${HIDDEN}`);
}

/**
 * Masks a setting's secrets. Users paste the output of `weir config` into reports, and an agent's admin port shows the
 * settings to every caller.
 */
export function withoutSecrets(value: unknown): unknown {
  if (typeof value === "string") return textWithoutSecrets(value);
  if (Array.isArray(value)) return value.map(withoutSecrets);
  if (typeof value !== "object" || value === null) return value;
  const parts = Object.entries(value).map(([name, part]) => [
    name,
    typeof part === "string" && SECRET_NAME.test(name) ? HIDDEN : withoutSecrets(part),
  ]);
  return Object.fromEntries(parts);
}
