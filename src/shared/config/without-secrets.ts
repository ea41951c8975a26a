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

/** Matches a flag whose value can hold a secret in a form of its own, with the `=` that may join the two. */
const FLAG_WITH_SECRET = /^(?:-H|--(?:header|nats)(?:=|$))/;

/** Masks the secrets in the words of a command line. */
export function argumentsWithoutSecrets(words: readonly string[]): string[] {
  return words.map((word, index) => {
    const before = words[index - 1] ?? "";
    const [attached = ""] = FLAG_WITH_SECRET.exec(word) ?? [];
    const flag = FLAG_WITH_SECRET.exec(before)?.[0] === before ? before : attached;
    if (flag === "") return textWithoutSecrets(word);
    const value = word.slice(attached.length);
    // A NATS address needs no scheme, and any header can carry a credential.
    const masked = flag.startsWith("--nats")
      ? value.replace(/^(\w+:\/\/)?.*@/, `$1${HIDDEN}@`)
      : value.replace(/:.*/s, `:${HIDDEN}`);
    return attached + masked;
  });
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
