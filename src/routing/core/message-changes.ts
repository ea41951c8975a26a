import { isCacheProtection, withoutSharedCaching } from "./cache-protection.ts";
import { hostName } from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import type { HeaderSpec, RedirectSpec, RewriteSpec } from "./route-spec.ts";

/** Headers as name-value pairs, with lower-case names. */
export type HeaderList = readonly (readonly [name: string, value: string])[];

/** Changes to the headers of a message. Header names are in lower case. */
export interface HeaderChanges {
  readonly removed: ReadonlySet<string>;
  /** The headers to add after the removals. */
  readonly added: HeaderList;
  /**
   * The entries of `added` that go before the backend's response headers. The backend's cookies then win, because
   * clients keep the last cookie of a name.
   */
  readonly leading?: HeaderList;
  /** The entries of `added` that are not in `leading`, preformatted as HTTP/1.1 lines. */
  readonly lines: string;
}

/** What a rule changes in a request and its response, apart from the path. */
export interface MessageChanges {
  readonly host: string | undefined;
  readonly request: HeaderChanges | undefined;
  readonly response: HeaderChanges | undefined;
}

export function compileHeaderChanges(spec: HeaderSpec | undefined): HeaderChanges | undefined {
  if (spec === undefined) return undefined;
  const { set = {}, add = {}, remove = [] } = spec;
  const added = [...Object.entries(set), ...Object.entries(add)];
  return buildHeaderChanges(
    new Set([...remove, ...Object.keys(set)].map((name) => name.toLowerCase())),
    added.map(([name, value]) => [name.toLowerCase(), value]),
  );
}

export function requestChanges(request: HeaderChanges): MessageChanges {
  return { host: undefined, request, response: undefined };
}

/** Combines the changes of two rules. Requests get `first` and then `second`; responses get the reverse order. */
export function combineMessageChanges(
  first: MessageChanges | undefined,
  second: MessageChanges | undefined,
): MessageChanges | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  return {
    host: second.host ?? first.host,
    request: combineHeaderChanges(first.request, second.request),
    response: combineHeaderChanges(second.response, first.response),
  };
}

export function combineHeaderChanges(
  first: HeaderChanges | undefined,
  second: HeaderChanges | undefined,
): HeaderChanges | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  const kept = first.added.filter(
    (header) => !second.removed.has(header[0]) || isCacheProtection(header),
  );
  const more = [...second.removed].filter((name) => !first.removed.has(name));
  const removed = more.length === 0 ? first.removed : new Set([...first.removed, ...more]);
  if (kept.length === 0) return { ...second, removed };
  const added = withoutSharedCaching([...kept, ...second.added]);
  const leading = added.filter(
    (one) => first.leading?.includes(one) || second.leading?.includes(one),
  );
  return buildHeaderChanges(removed, added, leading);
}

export function buildHeaderChanges(
  removed: ReadonlySet<string>,
  added: HeaderList,
  leading: HeaderList = [],
): HeaderChanges {
  if (leading.length === 0) return { removed, added, lines: headerLines(added) };
  return {
    removed,
    added,
    leading,
    lines: headerLines(added.filter((one) => !leading.includes(one))),
  };
}

export function headerLines(headers: HeaderList): string {
  return headers.map(([name, value]) => `${name}: ${value}\r\n`).join("");
}

/** Adds each default header that is missing, and always the cache protection headers. Cookies are compared by name. */
export function withDefaultHeaders(headers: HeaderList, defaults: HeaderList = []): HeaderList {
  const isMissing = (header: HeaderList[number]): boolean =>
    isCacheProtection(header)
      ? !headers.includes(header)
      : headers.every((one) => subjectOf(one) !== subjectOf(header));
  return withoutSharedCaching([...headers, ...defaults.filter(isMissing)]);
}

function subjectOf([name, value]: HeaderList[number]): string {
  return name === "set-cookie" ? `${name} ${value.split("=", 1)[0]}` : name;
}

/**
 * @param target a path with its query, which is preserved
 * @param prefix the matched prefix, without a trailing slash
 */
export function rewrittenPath(target: string, prefix: string, rewrite: RewriteSpec): string {
  if (rewrite.path !== undefined) return rewrite.path + target.slice(withoutQuery(target).length);
  if (rewrite.prefix === undefined) return target;
  const path = rewrite.prefix.replace(/\/+$/, "") + target.slice(prefix.length);
  return path.startsWith("/") ? path : `/${path}`;
}

const DEFAULT_PORTS: Readonly<Record<string, string>> = { http: ":80", https: ":443" };

/** Builds the Location header. Source: Gateway API, HTTPRequestRedirectFilter. @param from the request's URL */
export function redirectLocation(
  redirect: RedirectSpec,
  from: { readonly scheme: string; readonly host: string; readonly path: string },
): string {
  const { scheme = from.scheme, host = hostName(from.host) } = redirect;
  const ownPort = redirect.scheme === undefined ? (/:\d+$/.exec(from.host)?.[0] ?? "") : "";
  const port = redirect.port === undefined ? ownPort : `:${redirect.port}`;
  // Without a host, clients would read a path that starts with two slashes as a host name.
  if (host === "") return from.path.replace(/^[/\\]+/, "/");
  return `${scheme}://${host}${port === DEFAULT_PORTS[scheme] ? "" : port}${from.path}`;
}
