/** Escapes of these characters mean the characters themselves. Source: RFC 3986, 2.3. */
const UNRESERVED = /[A-Za-z0-9._~-]/;

const NEEDS_WORK = /[%\\]|\/[./]/;

/**
 * Dot segments that only some servers resolve: next to an escaped slash or a backslash, with parameters, or
 * double-escaped.
 */
const HIDDEN_DOTS =
  /(?:\/|\\|%(?:25)*(?:2F|5C))(?:\.|%(?:25)+2E){1,2}(?:$|[/\\;]|%(?:25)*(?:2F|5C|3B|3F|23|20|09|00))/i;

/**
 * Decodes needless escapes, merges slashes and resolves dot segments.
 *
 * @param path without a query
 * @returns `undefined` for a path that servers resolve differently, which therefore matches no pattern
 */
export function normalizePath(path: string): string | undefined {
  if (!path.startsWith("/")) return undefined;
  if (!NEEDS_WORK.test(path)) return path;
  if (/%(?![0-9A-F]{2})|%00/i.test(path)) return undefined;
  const decoded = normalizeEscapes(path);
  const segments: string[] = [];
  for (const segment of decoded.split("/")) {
    if (segment === "..") segments.pop();
    else if (segment !== "" && segment !== ".") segments.push(segment);
  }
  const isFolder = segments.length > 0 && /\/\.{0,2}$/.test(decoded);
  const normal = `/${segments.join("/")}${isFolder ? "/" : ""}`;
  return HIDDEN_DOTS.test(normal) ? undefined : normal;
}

/** Like `normalizePath`, but keeps repeated slashes unless a dot segment makes them ambiguous. */
export function normalizeKeepingSlashes(path: string): string | undefined {
  const normal = normalizePath(path);
  if (normal === undefined || !path.includes("//")) return normal;
  const decoded = normalizeEscapes(path);
  return mergeSlashes(decoded) === normal ? decoded : normal;
}

export function mergeSlashes(path: string): string {
  return path.includes("//") ? path.replace(/\/{2,}/g, "/") : path;
}

/** Decodes unnecessary percent-escapes and uppercases the rest. @param write maps each decoded character */
export function normalizeEscapes(text: string, write = (character: string) => character): string {
  return text.replace(/%([0-9A-F]{2})/gi, (escaped, hex: string) => {
    const character = String.fromCharCode(Number.parseInt(hex, 16));
    return UNRESERVED.test(character) ? write(character) : escaped.toUpperCase();
  });
}
