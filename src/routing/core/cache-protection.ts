/** Response headers that keep a shared cache from giving one client's response to another. A rule cannot remove them. */

type Header = readonly [name: string, value: string];

/** Prevents shared caching of a response to which the mesh adds a session cookie. */
export const CACHE_CONTROL_PRIVATE: Header = ["cache-control", "private"];

/** Lets shared caches store a response without its cookie. Source: RFC 9111, 5.2.2.7 and 7.3. */
export const PRIVATE_COOKIE: Header = ["cache-control", 'private="set-cookie"'];

/** Marks a response whose CORS headers depend on the request's origin. */
export const VARY_ORIGIN: Header = ["vary", "origin"];

/** A CDN that finds one of these headers ignores Cache-Control. Source: RFC 9213. */
export const CDN_HEADERS: ReadonlySet<string> = new Set(["cdn-cache-control", "surrogate-control"]);

const SHARING_DIRECTIVE = /^\s*(?:public|s-maxage=.*)\s*$/i;

/** Whether the mesh itself added the header. Compares by object identity with the constants above. */
export function isCacheProtection(header: Header): boolean {
  return header === CACHE_CONTROL_PRIVATE || header === PRIVATE_COOKIE || header === VARY_ORIGIN;
}

/** If the headers include `CACHE_CONTROL_PRIVATE`, removes the headers and directives that allow shared caching. */
export function withoutSharedCaching(headers: readonly Header[]): readonly Header[] {
  if (!headers.includes(CACHE_CONTROL_PRIVATE)) return headers;
  return headers.flatMap((header): Header[] => {
    const [name, value] = header;
    if (CDN_HEADERS.has(name)) return [];
    if (name !== "cache-control" || isCacheProtection(header)) return [header];
    const rest = value.split(",").filter((directive) => !SHARING_DIRECTIVE.test(directive));
    return rest.length === 0 ? [] : [[name, rest.join(",").trim()]];
  });
}
