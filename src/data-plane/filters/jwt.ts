import { SPEC_READERS } from "../../config/route-schema.ts";
import { type Claims, claimText, whyNotValid } from "../../core/identity/token-claims.ts";
import { splitServiceKey } from "../../core/model/names.ts";
import { spellingsOf } from "../../core/routing/guarded-route.ts";
import { MESH_DOMAIN, meshServiceOf } from "../../core/routing/match.ts";
import { changesOf, type MessageChanges } from "../../core/routing/message-changes.ts";
import { fieldOf } from "../../core/routing/request-match.ts";
import type { FilterUse } from "../../core/routing/service-rules.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { SignatureFault } from "../../ports/filter-dependencies.ts";
import {
  denial,
  type FilterContext,
  type FilterRuntime,
  type OpenFilter,
  UNDECIDED,
  type Verdict,
} from "./filter.ts";
import { KeySet } from "./key-set.ts";

/** How long a key that was withdrawn still counts. */
const DEFAULT_REFRESH = "5m";

const DEFAULT_SKEW = "30s";

/** Key sets outlast changes of Routes. One that is forgotten stays with the rules that have it. */
const MAX_KEY_SETS = 64;

const keySets = new WeakMap<FilterRuntime, Map<string, KeySet>>();

const FAULTS: Readonly<Record<SignatureFault, string>> = {
  malformed: "is not a JWT that is signed with a public key",
  "unknown-key": "is signed with an unknown key",
  "bad-signature": "has a wrong signature",
};

/** Admits requests with a valid JSON Web Token. Source: RFC 6750, 3. */
export const open: OpenFilter<"jwt"> = (use, context) => {
  const { spec } = use;
  const keys = keySetOf(use, context);
  const refreshMs = SPEC_READERS.durationMs(spec.refresh ?? DEFAULT_REFRESH);
  const skewMs = SPEC_READERS.durationMs(spec.clockSkew ?? DEFAULT_SKEW);
  const changesFor = claimChanges(spec.claimHeaders);
  const missing = denial(use, 401, "needs a token", [["www-authenticate", "Bearer"]]);
  const invalid = (why: string) =>
    denial(use, 401, `refuses the token, which ${why}`, [
      ["www-authenticate", `Bearer error="invalid_token", error_description="The token ${why}"`],
    ]);
  const judge = (filterContext: FilterContext, claims: Claims): Verdict => {
    const why = whyNotValid(claims, spec, keys.wallMs(), skewMs);
    if (why !== "") return invalid(why);
    filterContext.claims = claims;
    if (changesFor !== undefined) filterContext.change(changesFor(claims));
    return undefined;
  };
  return (filterContext) => {
    const token = tokenOf(filterContext.exchange, spec.from);
    if (token === "") return missing;
    const known = keys.known(token, refreshMs);
    if (known !== undefined) return judge(filterContext, known);
    return keys.verify(token, refreshMs).then((result) => {
      if (result === undefined) return UNDECIDED;
      return typeof result === "string" ? invalid(FAULTS[result]) : judge(filterContext, result);
    });
  };
};

function tokenOf(exchange: Exchange, from: string | undefined): string {
  const text = from === undefined ? exchange.header("authorization") : fieldOf(exchange, from);
  const scheme = /^bearer +/i.exec(text)?.[0];
  return scheme === undefined && from === undefined ? "" : text.slice(scheme?.length);
}

function claimChanges(claimHeaders: Readonly<Record<string, string>> = {}) {
  const pairs = Object.entries(claimHeaders);
  if (pairs.length === 0) return undefined;
  const removed = new Set(pairs.flatMap(([header]) => spellingsOf(header)));
  const made = new WeakMap<Claims, MessageChanges>();
  return (claims: Claims): MessageChanges => {
    const known = made.get(claims);
    if (known !== undefined) return known;
    const headers = pairs.map(
      ([header, claim]) => [header.toLowerCase(), claimText(claims, claim)] as const,
    );
    const request = changesOf(
      removed,
      headers.filter(([, value]) => value !== ""),
    );
    const changes = { host: undefined, request, response: undefined };
    made.set(claims, changes);
    return changes;
  };
}

function keySetOf({ spec, service }: FilterUse<"jwt">, context: FilterRuntime): KeySet {
  const url = new URL(spec.jwksUri);
  const inMesh = meshServiceOf(url.hostname, splitServiceKey(service).namespace);
  if (inMesh !== undefined) url.hostname = `${inMesh.service}.${inMesh.namespace}.${MESH_DOMAIN}`;
  const all = keySets.get(context) ?? new Map<string, KeySet>();
  const keys = all.get(url.href) ?? new KeySet(url, context);
  keySets.set(context, all.set(url.href, keys));
  const [oldest = ""] = all.keys();
  if (all.size > MAX_KEY_SETS) all.delete(oldest);
  return keys;
}
