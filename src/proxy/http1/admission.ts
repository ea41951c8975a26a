import type { Socket } from "node:net";
import {
  parseConnectTarget,
  parseRequestTarget,
  type RequestTarget,
} from "../../routing/core/request-target.ts";
import { PROXY_CHALLENGE } from "../../shared/listener/credentials.ts";
import type { Refusal } from "../http1-parser/refusal.ts";
import type { HeadParseError } from "../http1-parser/request-head.ts";
import type { ClientTokenVerifier } from "../relay/client-tokens.ts";

/** The maximum number of X-Forwarded-For entries. Each proxy adds one, so more indicate a loop. */
const MAX_PROXIES = 32;

/** The parts of a request's head that admission checks, for any version of HTTP. */
export interface AdmissionFields {
  readonly method: string;
  readonly target: string;
  /** The requested host; `""` if the request has none. */
  readonly host: string;
  readonly forwardedFor: string;
  readonly proxyAuthorization: string;
}

/**
 * Checks a request by its head alone, before its service is looked up.
 *
 * @param tokens clients must present one of them; `undefined` accepts all clients.
 * @param socket the client's connection.
 * @returns the target of the request, or why it is refused.
 */
export function admitRequestHead(
  head: AdmissionFields,
  tokens: ClientTokenVerifier | undefined,
  socket: Socket,
): RequestTarget | Refusal {
  if (tokens !== undefined && !tokens.accepts(head.proxyAuthorization, socket)) return NO_TOKEN;
  const { forwardedFor } = head;
  const isLoop =
    forwardedFor.length >= MAX_PROXIES &&
    forwardedFor.split(",", MAX_PROXIES + 1).length > MAX_PROXIES;
  if (isLoop) return LOOP;
  const target = targetOf(head);
  return typeof target === "string" ? badRequestResponse({ status: 400, message: target }) : target;
}

export function badRequestResponse({ status, message }: HeadParseError): Refusal {
  return { status, reason: "BR", message: `Bad request: ${message}.` };
}

/** Parses the request target. `OPTIONS *` refers to the server as a whole. Source: RFC 9112, 3.2.4. */
function targetOf({ method, target, host }: AdmissionFields): RequestTarget | string {
  if (method === "CONNECT") return parseConnectTarget(target);
  if (method !== "OPTIONS" || target !== "*") return parseRequestTarget(target, host);
  const root = parseRequestTarget("/", host);
  return typeof root === "string" ? root : { ...root, path: "*" };
}

const NO_TOKEN: Refusal = {
  status: 407,
  reason: "BR",
  message:
    "This agent asks for a token that its --token-file accepts: send Proxy-Authorization: Bearer TOKEN, or set http_proxy=http://weir:TOKEN@HOST:PORT.",
  moreFields: `proxy-authenticate: ${PROXY_CHALLENGE}\r\n`,
};

const LOOP: Refusal = {
  status: 508,
  reason: "BR",
  message: `Loop: this request went through more than ${MAX_PROXIES} proxies. Check that no instance is registered with the address of an agent.`,
};
