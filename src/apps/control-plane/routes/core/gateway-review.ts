/** Finds guards, claim requirements and error pages that are valid, but cannot have their intended effect. */
import { SPACE_SEPARATED_CLAIMS } from "../../../../proxy/core/token-claims.ts";
import { renderErrorPage } from "../../../../routing/core/error-pages.ts";
import type { ClaimRequirement, ClaimValue } from "../../../../routing/core/filter-spec.ts";
import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import { commonHost, compileMatch } from "../../../../routing/core/request-match.ts";
import { guardName, type SpecValueParsers } from "../../../../routing/core/route-spec.ts";
import { normalizeMatch } from "../../../../routing/core/rule-path.ts";
import type { ServiceRules } from "../../../../routing/core/service-rules.ts";
import { coversOverlap } from "./match-overlap.ts";
import { type EndpointsLookup, formatNames } from "./review.ts";

const PLACEHOLDER = /\{\{ {0,9}[\w.-]{1,64} {0,9}\}\}/g;

/** A guard host that no rule serves suggests a typo. */
export function unservedHostWarnings(
  { spec, index, service }: ServiceRules,
  known: EndpointsLookup,
): string[] {
  // Skip a service that has instances, because they serve every host that no rule matches.
  if (index.matches.length === 0 || (known(service) ?? []).length > 0) return [];
  const served = [...new Set(index.matches.map(({ host }) => host))];
  return (spec.guards ?? []).flatMap((guard, i) =>
    [...new Set((guard.matches ?? []).map(({ host = "*" }) => host.toLowerCase()))]
      .filter((host) => served.every((other) => commonHost(host, other) === undefined))
      .map(
        (host) =>
          `guard ${guardName(guard, i)} protects the host ${host}, which no rule serves; check its spelling`,
      ),
  );
}

/** A service has several mesh names, and other Routes forward their own host, so a guard for one name is easy to avoid. */
export function meshHostWarnings({ guards, ruleGuards }: ServiceRules): string[] {
  return [...guards, ...ruleGuards.keys()].flatMap((one) => {
    const { name, spec } = one;
    const owner = "split" in one ? `rule ${name}` : `guard ${name}`;
    const match = spec.matches?.find(({ host }) => host?.toLowerCase().endsWith(`.${MESH_DOMAIN}`));
    return match === undefined
      ? []
      : `${owner} matches the host ${match.host}, so it misses requests that use another name of the service or come through another Route; remove the host from the match`;
  });
}

/** A required scope with a space never matches, because a token's scopes are split at spaces. */
export function scopeSyntaxWarnings({ guards, rules }: ServiceRules): string[] {
  return [...guards, ...rules].flatMap(({ name, spec: { jwt } }) =>
    [jwt, ...(jwt?.otherIssuers ?? [])].flatMap((issuer) =>
      SPACE_SEPARATED_CLAIMS.flatMap((claim) =>
        valuesOf(issuer?.requiredClaims?.[claim])
          .map(String)
          .filter((value) => value.includes(" "))
          .map(
            (value) =>
              `the required ${claim} ${JSON.stringify(value)} never matches, because scopes are split at spaces (in ${name}); write { allOf: ${JSON.stringify(value.trim().split(/ +/))} }`,
          ),
      ),
    ),
  );
}

function valuesOf(required: ClaimRequirement = {}): ClaimValue[] {
  return typeof required === "object"
    ? [...(required.anyOf ?? []), ...(required.allOf ?? [])]
    : [required];
}

/** Warns about error pages whose statuses and locations are all covered by earlier pages. */
export function shadowedPageWarnings(
  { spec, service }: ServiceRules,
  { regExp }: SpecValueParsers,
): string[] {
  const pages = (spec.errorPages ?? []).map(({ statuses, matches = [{}] }) => ({
    statuses,
    matches: matches.map((one) => compileMatch(normalizeMatch(one), true, service, regExp)),
  }));
  return pages.flatMap((page, i) => {
    const isHidden = page.matches.every((match) => {
      const earlier = pages
        .slice(0, i)
        .filter(({ matches }) => matches.some((wide) => coversOverlap(wide, [match])));
      if (earlier.some(({ statuses }) => statuses === undefined)) return true;
      const taken = new Set(earlier.flatMap(({ statuses }) => statuses ?? []));
      return page.statuses?.every((status) => taken.has(status)) === true;
    });
    return isHidden
      ? `error page ${i + 1} is unreachable, because the first page that fits applies; move it before the more general pages`
      : [];
  });
}

/** Warns about text in error pages that looks like a placeholder, but is not replaced. */
export function placeholderWarnings({ spec }: ServiceRules): string[] {
  return (spec.errorPages ?? []).flatMap(({ body }, i) => {
    const unknown = [...new Set(renderErrorPage(body, 500, "").match(PLACEHOLDER))];
    if (unknown.length === 0) return [];
    return `error page ${i + 1} sends ${formatNames(unknown)} as text; the only placeholders are {{status}} and {{reason}}, without spaces`;
  });
}
