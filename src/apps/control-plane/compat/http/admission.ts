import { appendToCommaList } from "../../../../proxy/http1-parser/connection-options.ts";
import { HeadFieldReader } from "../../../../proxy/http1-parser/head-fields.ts";
import type { RequestHead } from "../../../../proxy/http1-parser/request-head.ts";
import { hostOf } from "../../../../shared/core/host-port.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { runHttpHandler } from "../../../../shared/http/http-caller.ts";
import { Authenticator } from "../../../../shared/listener/authenticator.ts";
import {
  bearerOrBasicToken,
  type ConnectionPeer,
} from "../../../../shared/listener/credentials.ts";
import type { ListenerSecurity } from "../../../../shared/listener/listener-security.ts";
import { isOwnHost } from "../../../../shared/listener/own-host.ts";
import type { RegistryHttpHandler } from "./registry-http.ts";

/**
 * Matches domains that no public web page can have. Sources: RFC 2606, RFC 6762, RFC 8375, ICANN's `.internal`,
 * Kubernetes (`svc`) and Consul (`consul`).
 */
const PRIVATE_DOMAIN = /\.(local|localhost|internal|test|home\.arpa|svc|consul|weir)$/;

/** Handles an admitted request; never throws or rejects. @param gone aborts when the caller disconnects */
export type AdmittedRequestHandler = (
  body: string,
  gone: AbortController,
) => HttpAnswer | Promise<HttpAnswer>;

/**
 * Admits or rejects a request by its head alone, so that unauthenticated bodies are never buffered.
 * @returns an error response, or the handler to call once the body has arrived
 */
export type AdmissionCheck = (
  head: RequestHead,
  peer: ConnectionPeer,
) => HttpAnswer | AdmittedRequestHandler;

/** Clients may send their token as a Bearer token, as the password in the URL, in `X-Consul-Token`, or as `?token=`. */
export function createAdmissionCheck(
  api: RegistryHttpHandler,
  listen: string,
  security: ListenerSecurity,
  hostNames: readonly string[] = [],
): AdmissionCheck {
  const { certificates, tokens, mesh } = security;
  const authenticator = new Authenticator(tokens, security);
  const isOpen = certificates === undefined && tokens === undefined;
  const checkHost = isOpen ? hostCheck(listen, hostNames) : undefined;
  return ({ method, target, host, text }, peer) => {
    const headers = headersOf(text);
    const refusal = headers.hasOrigin ? FROM_PAGE : checkHost?.(host);
    if (refusal !== undefined) return refusal;
    const [pathname, search] = split(target, "?");
    const query = search === undefined ? NO_QUERY : new URLSearchParams(search);
    const token = (tokens ?? mesh) && tokenIn(headers, query);
    const identity = authenticator.authenticate(peer, token);
    if (identity === undefined) return refusalFor(authenticator.whyRefused(peer, token));
    const path = segmentsOf(pathname);
    if (path === undefined) return { status: 400, body: "the path has an invalid %-escape\n" };
    const { accept, acceptsGzip, forwardedFor, userAgent, consulNamespace, consulPartition } =
      headers;
    return (body, gone) =>
      runHttpHandler({ identity, peer: peer.address, authenticator }, gone, ({ caller, signal }) =>
        api({
          method,
          path,
          query,
          accept,
          acceptsGzip,
          forwardedFor,
          userAgent,
          consulNamespace,
          consulPartition,
          body,
          caller,
          signal,
        }),
      );
  };
}

const NO_QUERY = new URLSearchParams();

function refusalFor(
  why = "give a token that this program's --token-file accepts, for example as X-Consul-Token, or as the password in the URL",
): HttpAnswer {
  return { status: 403, body: `${why}\n` };
}

/** The response to a request with an Origin header: web pages may not use this port through a browser. */
const FROM_PAGE: HttpAnswer = {
  status: 403,
  body: "web pages may not use this port; the admin port has one\n",
};

const fields = new HeadFieldReader();

/** If one of these headers repeats, the first one wins. */
const SINGLE_HEADERS = [
  ["authorization", "authorization"],
  ["x-consul-token", "consulToken"],
  ["x-consul-namespace", "consulNamespace"],
  ["x-consul-partition", "consulPartition"],
  ["x-forwarded-for", "forwardedFor"],
] as const;

/** Expects a valid head. */
function headersOf(head: string) {
  const headers = {
    accept: "",
    acceptsGzip: false,
    hasOrigin: false,
    authorization: "",
    consulToken: "",
    consulNamespace: "",
    consulPartition: "",
    forwardedFor: "",
    userAgent: "",
  };
  fields.begin(head, head.indexOf("\r\n") + 2, head.length - 2);
  while (fields.next()) {
    if (fields.is("accept")) headers.accept = appendToCommaList(headers.accept, fields.value);
    else if (fields.is("accept-encoding")) headers.acceptsGzip ||= /\bgzip\b/.test(fields.value);
    else if (fields.is("origin")) headers.hasOrigin = true;
    else if (fields.is("user-agent")) headers.userAgent = fields.value;
    else {
      const key = SINGLE_HEADERS.find(([name]) => fields.is(name))?.[1];
      if (key !== undefined) headers[key] ||= fields.value;
    }
  }
  return headers;
}

/** The check caches its last result, because nearly all clients send the same Host. */
function hostCheck(
  listen: string,
  hostNames: readonly string[],
): (host: string) => HttpAnswer | undefined {
  let last: { host: string; refusal: HttpAnswer | undefined } = { host: "", refusal: undefined };
  return (host) => {
    if (host !== last.host) last = { host, refusal: refusalOfHost(host, listen, hostNames) };
    return last.refusal;
  };
}

/** Prevents DNS rebinding by rejecting a `Host` header that could name a public web site. */
function refusalOfHost(
  host: string,
  listen: string,
  hostNames: readonly string[],
): HttpAnswer | undefined {
  const name = hostOf(host).toLowerCase();
  if (isOwnHost(host, listen) || !name.includes(".") || PRIVATE_DOMAIN.test(name)) return undefined;
  if (hostNames.includes(name)) return undefined;
  const body = `a web page could have the name ${name}: use this machine's address, a name without dots, add the name to --registry-hosts, or set --token-file\n`;
  return { status: 403, body };
}

function tokenIn(headers: ReturnType<typeof headersOf>, query: URLSearchParams): string {
  return (
    bearerOrBasicToken(headers.authorization) || headers.consulToken || query.get("token") || ""
  );
}

function split(text: string, mark: string): [string, string?] {
  const at = text.indexOf(mark);
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + 1)];
}

/** @returns `undefined` for an invalid escape */
function segmentsOf(path: string): string[] | undefined {
  const segments = path.match(/[^/]+/g) ?? [];
  try {
    return path.includes("%") ? segments.map(decodeURIComponent) : segments;
  } catch {
    return undefined;
  }
}
