import type { ClaimRequirement, ClaimValue, JwtSpec } from "../../routing/core/filter-spec.ts";

/** The payload of a JSON Web Token with a verified signature. */
export type JwtClaims = Readonly<Record<string, unknown>>;

/** The claims whose value is a space-separated list. Source: RFC 8693, 4.2, and Microsoft Entra (`scp`). */
export const SPACE_SEPARATED_CLAIMS: readonly string[] = ["scope", "scp"];

/**
 * Returns why the token's issuer, audience or validity period is unacceptable; `""` if the token is valid. Source: RFC
 * 7519, 4.1, and RFC 9068, 4. `client_id` counts as the audience only in Amazon Cognito access tokens, because in other
 * tokens it names the sender.
 */
export function whyTokenInvalid(
  {
    iss,
    client_id: clientId,
    token_use: use,
    aud = use === "access" ? clientId : undefined,
    exp,
    nbf = 0,
  }: JwtClaims,
  { issuer, audiences }: Pick<JwtSpec, "issuer" | "audiences">,
  wallMs: number,
  skewMs: number,
): string {
  if (iss !== issuer) return "is from another issuer";
  if (!audiences.some((one) => one === aud || (Array.isArray(aud) && aud.includes(one))))
    return "is for another audience";
  if (typeof exp !== "number") return "has no expiry";
  if (exp * 1_000 <= wallMs - skewMs) return "has expired";
  return typeof nbf !== "number" || nbf * 1_000 > wallMs + skewMs ? "is not valid yet" : "";
}

/** Whether a claim has the required values. An absent claim has no values. @param name a claim name or dotted path */
export function hasRequiredClaim(
  claims: JwtClaims,
  name: string,
  required: ClaimRequirement,
): boolean {
  const claim = claimAt(claims, name);
  const values =
    typeof claim === "string" && SPACE_SEPARATED_CLAIMS.includes(name)
      ? claim.split(" ")
      : [claim ?? []].flat();
  const has = (wanted: ClaimValue): boolean =>
    values.some((value) => typeof value !== "object" && String(value) === String(wanted));
  if (typeof required !== "object") return has(required);
  return (required.anyOf?.some(has) ?? true) && (required.allOf?.every(has) ?? true);
}

/**
 * Formats a claim as a header value: a list is joined by commas, and an object becomes JSON. Characters that could
 * change the header's meaning are percent-encoded.
 * @param name a claim name or dotted path. @returns `""` if the claim is absent
 */
export function claimAsHeaderValue(claims: JwtClaims, name: string): string {
  const value = claimAt(claims, name);
  if (!Array.isArray(value)) return encoded(value);
  return value.map((one) => encoded(one).replaceAll(",", "%2C")).join(",");
}

/** Resolves a dotted path. Every dot is tried as the separator, because claim names such as URLs may contain dots. */
function claimAt(parent: unknown, path: string): unknown {
  if (typeof parent !== "object") return undefined;
  let value = child(parent, path);
  for (
    let dot = path.indexOf(".");
    dot !== -1 && value === undefined;
    dot = path.indexOf(".", dot + 1)
  )
    value = claimAt(child(parent, path.slice(0, dot)), path.slice(dot + 1));
  return value;
}

function child(parent: unknown, name: string): unknown {
  const has = typeof parent === "object" && parent !== null && Object.hasOwn(parent, name);
  return has ? (parent as JwtClaims)[name] : undefined;
}

function encoded(value: unknown): string {
  if (value === undefined || value === null) return "";
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return text.replace(/[^ -$&-~]+|^ | $/g, (run) => encodeURIComponent(run.toWellFormed()));
}
