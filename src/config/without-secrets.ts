/** Replaces a secret. Has no meaning in shells and URLs. */
const HIDDEN = "***";

/** User and password of a URL, or its token. Up to the last `@`, because users forget to write %40 in a password. */
const URL_USER = /(:\/\/).*@/g;

/** Query parameters such as `?token=...`. */
const URL_SECRET = /([?&][^\s=&"']*(?:passw|secret|token|key)[^\s=&"']*=)[^\s&"']+/gi;

/** Its id is no secret. */
const OWN_TOKEN = /(weir-(?:join|bearer)-\d+\.\w+\.)\S+/g;

/** Names of labels that probably hold a secret. Settings that end in File hold a path. */
const SECRET_NAME = /(?:passw(?:or)?d|secret|token|credentials?|api.?key)$/i;

/** Masks tokens, and the secrets of URLs, in a text. */
export function textWithoutSecrets(text: string): string {
  return text
    .replace(OWN_TOKEN, `$1${HIDDEN}`)
    .replace(URL_USER, `$1${HIDDEN}@`)
    .replace(URL_SECRET, `$1${HIDDEN}`);
}

/**
 * Masks the secrets of a setting: users paste the output of `weir config` into reports, and an agent's
 * admin port shows its settings to every caller.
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
