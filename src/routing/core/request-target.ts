/**
 * Normalises a request's target and Host header. Source: RFC 9112, 3.2.
 */

/** `host` may be empty (HTTP/1.0 without Host); `path` starts with a slash and includes the query. */
export interface RequestTarget {
  readonly host: string;
  readonly path: string;
  /** The client sent an absolute URL or CONNECT, as it does for every host when this agent is its `http_proxy`. */
  readonly isForAnyHost?: boolean;
}

/** A name, IPv4 or bracketed IPv6 address, with an optional port. No user part, no lists. */
const AUTHORITY = /^(?:[A-Za-z0-9._~!$&'()*+;=%-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?$/;

/** DNS allows 253 characters; the rest is room for a port. */
const MAX_AUTHORITY_LENGTH = 260;

/** The path of ACME challenges, which are fetched over HTTP before a certificate exists. Source: RFC 8555, 8.3. */
export const ACME_PREFIX = "/.well-known/acme-challenge/";

const HTTP_SCHEME = "http://";

/**
 * Accepts origin-form (`/x`) and absolute-form (`http://orders.weir/x`, which clients send to their
 * `http_proxy`). In absolute-form the target's authority replaces the Host header.
 *
 * @param hostHeader `""` when the client sent none.
 * @returns the target, or an error message for a request that must be refused with 400.
 */
export function parseRequestTarget(target: string, hostHeader: string): RequestTarget | string {
  if (hostHeader !== "" && !isAuthority(hostHeader)) {
    return "the Host header is not a host name with an optional port";
  }
  if (target.startsWith("/")) return { host: hostHeader, path: target };
  if (target.slice(0, HTTP_SCHEME.length).toLowerCase() === HTTP_SCHEME) {
    return absoluteTarget(target.slice(HTTP_SCHEME.length));
  }
  if (/^[a-z][a-z0-9+.-]*:\/\//i.test(target)) {
    return "only http:// can be requested in absolute form: services are reached by their plain name";
  }
  return "the request target must be a path or an http:// URL";
}

/**
 * The target of a CONNECT request: `orders.weir:80`. Source: RFC 9110, 9.3.6.
 *
 * @returns the target, or an error message, as `parseRequestTarget` does.
 */
export function parseConnectTarget(target: string): RequestTarget | string {
  if (!isAuthority(target) || !/:[0-9]+$/.test(target)) return "CONNECT needs HOST:PORT";
  return { host: target, path: "", isForAnyHost: true };
}

/** Strips the query, and also any fragment, although no client should send one. */
export function withoutQuery(path: string): string {
  const end = path.search(/[?#]/);
  return end === -1 ? path : path.slice(0, end);
}

function absoluteTarget(rest: string): RequestTarget | string {
  const end = rest.search(/[/?#]/);
  const host = end === -1 ? rest : rest.slice(0, end);
  if (!isAuthority(host)) return "the URL's host is not a host name with an optional port";
  const path = end === -1 ? "/" : rest.slice(end);
  return { host, path: path.startsWith("/") ? path : `/${path}`, isForAnyHost: true };
}

function isAuthority(text: string): boolean {
  return text.length <= MAX_AUTHORITY_LENGTH && AUTHORITY.test(text);
}
