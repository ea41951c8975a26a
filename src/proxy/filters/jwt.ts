import { headerNameSpellings } from "../../routing/core/guarded-route.ts";
import { MESH_DOMAIN, meshServiceOf } from "../../routing/core/match.ts";
import { buildHeaderChanges, type MessageChanges } from "../../routing/core/message-changes.ts";
import { headerOrCookieValue, type RouteRequest } from "../../routing/core/request-match.ts";
import type { AppliedFilter } from "../../routing/core/service-rules.ts";
import { SPEC_VALUE_PARSERS } from "../../routing/schema/route-schema.ts";
import { BoundedMap } from "../../shared/core/bounded-map.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import {
  claimAsHeaderValue,
  hasRequiredClaim,
  type JwtClaims,
  whyTokenInvalid,
} from "../core/token-claims.ts";
import {
  denialResponse,
  FILTER_UNAVAILABLE_RESPONSE,
  type FilterContext,
  type FilterFactory,
  type FilterRuntime,
  type FilterVerdict,
} from "./filter.ts";
import type { SignatureFault } from "./filter-dependencies.ts";
import { SigningKeyCache } from "./key-set.ts";

/** The default refresh interval of signing keys, which bounds how long a revoked key is accepted. */
const DEFAULT_REFRESH = "5m";

const DEFAULT_SKEW = "30s";

/** The maximum number of key sets cached across Route changes. A rule keeps using its key set after an eviction. */
const MAX_KEY_SETS = 64;

const keySets = new WeakMap<FilterRuntime, Map<string, SigningKeyCache>>();

const FAULTS: Readonly<Record<SignatureFault, string>> = {
  malformed: "is not a JWT that is signed with a public key",
  "unknown-key": "is signed with an unknown key",
  "bad-signature": "has a wrong signature",
};

interface Verifier {
  readonly issuer: string;
  /** Returns the cached claims of a token that this issuer's keys have already verified. */
  known(token: string): JwtClaims | undefined;
  judge(filterContext: FilterContext, claims: JwtClaims): FilterVerdict;
  verify(filterContext: FilterContext, token: string): Promise<FilterVerdict>;
}

/** Admits requests with a valid JSON Web Token. Source: RFC 6750, 3. */
export const open: FilterFactory<"jwt"> = (use, context) => {
  const { spec } = use;
  const first = verifierOf(use, context);
  const others = (spec.otherIssuers ?? []).map(({ audiences = spec.audiences, ...other }) =>
    verifierOf({ ...use, spec: { ...spec, ...other, audiences } }, context),
  );
  const all = [first, ...others];
  const missing = denialResponse(use, 401, "needs a token", [["www-authenticate", "Bearer"]]);
  return (filterContext) => {
    const token = tokenOf(filterContext.request, spec.from);
    if (token === "") return missing;
    for (const verifier of all) {
      const claims = verifier.known(token);
      // Check the issuer too, because issuers such as the tenants of one provider may share keys.
      if (claims?.["iss"] === verifier.issuer) return verifier.judge(filterContext, claims);
    }
    if (others.length === 0) return first.verify(filterContext, token);
    const claimed = unverifiedIssuer(token);
    const verifier = all.find(({ issuer }) => issuer === claimed);
    if (verifier !== undefined) return verifier.verify(filterContext, token);
    return invalid(use, claimed === undefined ? FAULTS.malformed : "is from another issuer");
  };
};

function verifierOf(use: AppliedFilter<"jwt">, context: FilterRuntime): Verifier {
  const { spec } = use;
  const keys = keySetOf(use, context);
  const refreshMs = SPEC_VALUE_PARSERS.durationMs(spec.refresh ?? DEFAULT_REFRESH);
  const skewMs = SPEC_VALUE_PARSERS.durationMs(spec.clockSkew ?? DEFAULT_SKEW);
  const changesFor = claimChanges(spec.claimHeaders);
  const required = Object.entries(spec.requiredClaims ?? {});
  const judge: Verifier["judge"] = (filterContext, claims) => {
    const why = whyTokenInvalid(claims, spec, keys.wallMs(), skewMs);
    if (why !== "") return invalid(use, why);
    for (const [name, requirement] of required)
      if (!hasRequiredClaim(claims, name, requirement)) return insufficient(use, name);
    filterContext.claims = claims;
    if (changesFor !== undefined) filterContext.change(changesFor(claims));
    return undefined;
  };
  return {
    issuer: spec.issuer,
    known: (token) => keys.known(token, refreshMs),
    judge,
    async verify(filterContext, token) {
      const result = await keys.verify(token, refreshMs);
      if (result === undefined) return FILTER_UNAVAILABLE_RESPONSE;
      return typeof result === "string"
        ? invalid(use, FAULTS[result])
        : judge(filterContext, result);
    },
  };
}

function invalid(use: AppliedFilter, why: string): FilterVerdict {
  return refusal(use, 401, "invalid_token", why);
}

function insufficient(use: AppliedFilter, claim: string): FilterVerdict {
  // `error_description` allows only printable ASCII without quotes and backslashes.
  const name = claim.replace(/[^ !#-[\]-~]/g, "?");
  return refusal(use, 403, "insufficient_scope", `lacks a required value of the claim ${name}`);
}

function refusal(use: AppliedFilter, status: 401 | 403, error: string, why: string): FilterVerdict {
  return denialResponse(use, status, `refuses the token, which ${why}`, [
    ["www-authenticate", `Bearer error="${error}", error_description="The token ${why}"`],
  ]);
}

/** Reads a token's issuer without verification, only to select the keys. The issuer is checked again afterwards. */
function unverifiedIssuer(token: string): unknown {
  try {
    return JSON.parse(Buffer.from(token.split(".", 2)[1] ?? "", "base64url").toString()).iss ?? "";
  } catch {
    return undefined;
  }
}

function tokenOf(request: RouteRequest, from: string | undefined): string {
  const value =
    from === undefined ? request.header("authorization") : headerOrCookieValue(request, from);
  // A cookie value may be enclosed in double quotes. Source: RFC 6265, 4.1.1.
  const text = from?.startsWith("cookie:") ? value.replace(/^"(.*)"$/, "$1") : value;
  const scheme = /^bearer +/i.exec(text)?.[0];
  return scheme === undefined && from === undefined ? "" : text.slice(scheme?.length);
}

function claimChanges(claimHeaders: Readonly<Record<string, string>> = {}) {
  const pairs = Object.entries(claimHeaders);
  if (pairs.length === 0) return undefined;
  const removed = new Set(pairs.flatMap(([header]) => headerNameSpellings(header)));
  const made = new WeakMap<JwtClaims, MessageChanges>();
  return (claims: JwtClaims): MessageChanges => {
    const known = made.get(claims);
    if (known !== undefined) return known;
    const headers = pairs.map(
      ([header, claim]) => [header.toLowerCase(), claimAsHeaderValue(claims, claim)] as const,
    );
    const request = buildHeaderChanges(
      removed,
      headers.filter(([, value]) => value !== ""),
    );
    const changes = { host: undefined, request, response: undefined };
    made.set(claims, changes);
    return changes;
  };
}

function keySetOf(
  { spec, service }: AppliedFilter<"jwt">,
  context: FilterRuntime,
): SigningKeyCache {
  const url = new URL(spec.jwksUri);
  const inMesh = meshServiceOf(url.hostname, splitServiceKey(service).namespace);
  if (inMesh !== undefined) url.hostname = `${inMesh.service}.${inMesh.namespace}.${MESH_DOMAIN}`;
  const all = keySets.getOrInsertComputed(context, () => new BoundedMap(MAX_KEY_SETS));
  return all.getOrInsertComputed(url.href, () => new SigningKeyCache(url, context));
}
