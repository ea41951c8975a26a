import type { Dispatcher } from "undici";
import type { AddedHeader } from "../../../../proxy/exchange.ts";
import type { HeaderChanges, MessageChanges } from "../../../../routing/core/message-changes.ts";

type Headers = Dispatcher.DispatchOptions["headers"];

/** Adds a header, unless it is already present. @param name in lower case */
export function withHeader(
  headers: Headers | undefined,
  name: string,
  value: string,
): NonNullable<Headers> {
  if (headers === undefined || headers === null) return { [name]: value };
  if (Array.isArray(headers)) {
    return hasName(everyOther(headers), name) ? headers : [...headers, name, value];
  }
  if (Symbol.iterator in headers) {
    const pairs = [...headers] as [string, string][];
    const names = pairs.map(([key]) => key);
    return hasName(names, name) ? pairs : [...pairs, [name, value]];
  }
  return hasName(Object.keys(headers), name) ? headers : { ...headers, [name]: value };
}

/** @param name in lower case. @returns the header's values, joined by commas; `""` without it. */
export function headerValue(headers: Headers | undefined, name: string): string {
  const values: string[] = [];
  for (const [key, value] of pairsOf(headers)) {
    if (key.toLowerCase() === name && value !== undefined) values.push(String(value));
  }
  return values.join(", ");
}

/** The `fetch` of undici 6 and of early 7.x appends the body's length to an explicit one, and undici 8 rejects `3, 3`. */
export function withSingleContentLength(
  options: Dispatcher.DispatchOptions,
): Dispatcher.DispatchOptions {
  const { headers } = options;
  if (!headers || Symbol.iterator in headers) return options;
  for (const name in headers) {
    if (name.toLowerCase() !== "content-length") continue;
    const length = /^(\d+), \1$/.exec(String(headers[name]))?.[1];
    if (length !== undefined) return { ...options, headers: { ...headers, [name]: length } };
  }
  return options;
}

/** Returns a flat list of alternating names and values. */
export function withRequestChanges(headers: Headers, { host, request }: MessageChanges): string[] {
  const kept = [...pairsOf(headers)].flatMap(([key, value]) => {
    const name = key.toLowerCase();
    if (request?.removed.has(name) === true || value === undefined) return [];
    return [key, name === "host" ? (host ?? value) : value];
  });
  return [...kept, ...(request?.added.flat() ?? [])] as string[];
}

export function changeParsedHeaders(
  headers: Record<string, string | string[] | undefined>,
  changes: HeaderChanges | undefined,
): void {
  if (changes === undefined) return;
  for (const name of changes.removed) delete headers[name];
  for (const [name, value] of changes.added) appendParsedHeader(headers, { name, values: [value] });
}

/** Raw headers are a flat list of alternating names and values. */
export function changeRawHeaders(
  headers: readonly (string | Buffer)[],
  changes: HeaderChanges | undefined,
): readonly (string | Buffer)[] {
  if (changes === undefined) return headers;
  const kept = [...changes.removed].reduce(withoutHeader, headers);
  return [...kept, ...changes.added.flat().map((text) => Buffer.from(text))];
}

/** Headers that HTTP/2 forbids (RFC 9113, 8.2.2). undici already rejects the other forbidden headers. */
const HTTP1_ONLY: ReadonlySet<string> = new Set([
  "connection",
  "proxy-connection",
  "http2-settings",
]);

/**
 * Returns alternating lower-case names and values, without the headers that HTTP/2 forbids. A forbidden header, or a
 * name repeated in different case, would make undici close the whole shared connection.
 */
export function http2Headers(headers: Headers | undefined): string[] {
  const list: unknown[] = [];
  for (const [key, value] of pairsOf(headers)) {
    const name = key.toLowerCase();
    if (name !== "te" && !HTTP1_ONLY.has(name)) list.push(name, value);
  }
  if (/\btrailers\b/i.test(headerValue(headers, "te"))) list.push("te", "trailers");
  return list as string[];
}

function pairsOf(headers: Headers | undefined): Iterable<readonly [string, unknown]> {
  if (headers === undefined || headers === null) return [];
  if (Array.isArray(headers)) {
    return everyOther(headers).map((key, i) => [key, headers[i * 2 + 1]] as const);
  }
  if (Symbol.iterator in headers) return headers as Iterable<[string, string]>;
  return Object.entries(headers);
}

function hasName(names: readonly string[], wanted: string): boolean {
  for (const name of names) {
    if (name.length === wanted.length && name.toLowerCase() === wanted) return true;
  }
  return false;
}

function everyOther(list: readonly string[]): string[] {
  return list.filter((_, i) => i % 2 === 0);
}

/** @param rawHeaders alternating names and values @param name in lower case */
export function withoutHeader<Part extends string | Buffer>(
  rawHeaders: readonly Part[],
  name: string,
): Part[] {
  return rawHeaders.filter((_, i) => {
    const own = rawHeaders[i - (i % 2)];
    return own?.length !== name.length || own.toString().toLowerCase() !== name;
  });
}

export function appendParsedHeader(
  headers: Record<string, string | string[] | undefined>,
  added: AddedHeader | undefined,
): void {
  if (added === undefined) return;
  const values = [headers[added.name] ?? [], added.values].flat();
  headers[added.name] = values.length === 1 ? values[0] : values;
}

export function appendRawHeader(
  headers: readonly (string | Buffer)[],
  added: AddedHeader | undefined,
): readonly (string | Buffer)[] {
  if (added === undefined) return headers;
  return [
    ...headers,
    ...added.values.flatMap((value) => [Buffer.from(added.name), Buffer.from(value)]),
  ];
}
