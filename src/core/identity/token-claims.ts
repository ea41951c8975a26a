import type { ClaimRequirement, ClaimValue, JwtSpec } from "../routing/filter-spec.ts";

/** The payload of a JSON Web Token whose signature is good. */
export type Claims = Readonly<Record<string, unknown>>;

/** These claims hold a list as words separated by spaces. Source: RFC 8693, 4.2, and the `scp` of Microsoft Entra. */
export const SCOPE_CLAIMS: readonly string[] = ["scope", "scp"];

/**
 * Why the token is not for this rule, or not now; `""` when it is. Source: RFC 7519, 4.1, and RFC 9068, 4.
 * An access token of Amazon Cognito names its application in `client_id`. In other tokens, that claim names the sender and not the recipient.
 */
export function whyNotValid(
  {
    iss,
    client_id: clientId,
    token_use: use,
    aud = use === "access" ? clientId : undefined,
    exp,
    nbf = 0,
  }: Claims,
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

/** Whether a claim has the required values. An absent claim has none. @param name as for `claimText` */
export function hasRequiredClaim(
  claims: Claims,
  name: string,
  required: ClaimRequirement,
): boolean {
  const claim = claimAt(claims, name);
  const values =
    typeof claim === "string" && SCOPE_CLAIMS.includes(name)
      ? claim.split(" ")
      : [claim ?? []].flat();
  const has = (wanted: ClaimValue): boolean =>
    values.some((value) => typeof value !== "object" && String(value) === String(wanted));
  if (typeof required !== "object") return has(required);
  return (required.anyOf?.some(has) ?? true) && (required.allOf?.every(has) ?? true);
}

/**
 * A claim as the value of a header: a list is joined by commas, and an object is JSON. Whatever could change the header's
 * meaning is percent-encoded.
 *
 * @param name of a claim, or a path with dots. @returns `""` for one that is absent
 */
export function claimText(claims: Claims, name: string): string {
  const value = claimAt(claims, name);
  if (!Array.isArray(value)) return encoded(value);
  return value.map((one) => encoded(one).replaceAll(",", "%2C")).join(",");
}

/** Names may contain dots themselves, as URLs do, so every dot is tried as the separator. */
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
  return has ? (parent as Claims)[name] : undefined;
}

function encoded(value: unknown): string {
  if (value === undefined || value === null) return "";
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return text.replace(/[^ -$&-~]+|^ | $/g, (run) => encodeURIComponent(run.toWellFormed()));
}
