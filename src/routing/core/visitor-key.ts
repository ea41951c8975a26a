import { hash32 } from "../../shared/core/hash.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { PRIVATE_COOKIE } from "./cache-protection.ts";
import { buildHeaderChanges, type MessageChanges } from "./message-changes.ts";
import { sessionCookieName } from "./session-cookie.ts";
import { type Backend, chooseBackend, type TrafficSplit } from "./split.ts";

/**
 * A new visitor receives the application's cookie only with the first response, after a backend was chosen, and that cookie
 * may hash to another backend. The mesh therefore gives the visitor a sticky key of its own, in a second cookie.
 */

const COOKIE = "cookie:";

/** Bounds the work per request. This many random keys almost always hit a backend with at least 5 % of the weight. */
const MAX_DRAWS = 100;

const NO_HEADERS: ReadonlySet<string> = new Set();

/** Returns the cookie for a visitor's sticky key, as `cookie:NAME`; `undefined` unless `sticky` names a cookie. */
export function visitorCookieField(
  sticky: string | undefined,
  service: ServiceKey,
): string | undefined {
  if (!sticky?.startsWith(COOKIE)) return undefined;
  return sessionCookieName(`${COOKIE}weir-split.${sticky.slice(COOKIE.length)}`, service);
}

/**
 * Draws a random sticky key. Avoids keys whose backend cannot serve, because the visitor would move when that backend
 * recovers.
 */
export function drawVisitorKey(
  { backends, failsWhenEmpty }: TrafficSplit,
  facts: { readonly random: Random; canServe(backend: Backend): boolean },
): string {
  for (let draw = 1; ; draw++) {
    const key = Math.floor(facts.random() * 2 ** 32).toString(36);
    if (failsWhenEmpty || draw === MAX_DRAWS) return key;
    const backend = chooseBackend(backends, hash32(key), facts.random) ?? backends[0];
    if (backend.status !== undefined || facts.canServe(backend)) return key;
  }
}

/** Returns the response header change that sets the visitor cookie. @param field from `visitorCookieField` */
export function visitorCookie(field: string, key: string): MessageChanges {
  const cookie = `${field.slice(COOKIE.length)}=${key}; Path=/; HttpOnly`;
  const response = buildHeaderChanges(NO_HEADERS, [["set-cookie", cookie], PRIVATE_COOKIE]);
  return { host: undefined, request: undefined, response };
}
