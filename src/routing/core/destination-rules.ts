/** Keeps xDS clients, which evaluate only the Route that they call, from misdelivering the requests that it forwards. */
import { guardedPart } from "./destination-guards.ts";
import { areaOf } from "./guards-as-rules.ts";
import { pathOf } from "./request-match.ts";
import type { MatchSpec, RouteSpec, RuleSpec } from "./route-spec.ts";
import type { CompiledRule, ServiceRules } from "./service-rules.ts";
import { type Backend, resolveServiceKey } from "./split.ts";

/** If one match overlaps more matches of its destinations than this, all its requests fail. This limits the Route's size. */
const MAX_CLOSED_PER_MATCH = 64;

/** Returns the rules whose requests must not go to the Route's top-level backends. */
export function divertingRules({ rules, fallback }: ServiceRules): CompiledRule[] {
  const isSame = (a: Backend, b: Backend): boolean => a.name === b.name && a.port === b.port;
  return rules.filter(
    ({ spec, split }) =>
      spec.redirect !== undefined ||
      !fallback.split.backends.every((top) => split.backends.some((own) => isSame(own, top))),
  );
}

/**
 * Returns the Route with failing rules for the forwarded requests that a rule of their destination would send elsewhere.
 * The rules may fail more requests than that, but never fewer.
 */
export function withDestinationRules(
  route: ServiceRules,
  destinations: readonly ServiceRules[],
): RouteSpec {
  const diverted = new Map(destinations.map((one) => [one.service, divertedMatches(one)]));
  let name = "destination-rules";
  while (route.rules.some((rule) => rule.name === name)) name += "-2";
  const rules = route.rules.flatMap(({ spec, split, name: own }): RuleSpec[] => {
    const services = new Set(split.backends.map(({ service }) => service));
    const theirs = [...services].flatMap((service) => diverted.get(service) ?? []);
    const matches = (spec.matches ?? [{}]).flatMap((match) => {
      const parts = theirs.flatMap((other) => commonPart(match, spec, other) ?? []);
      // With its own, higher precedence, a part would also hide the rules that outrank the forwarding match.
      return parts.length > MAX_CLOSED_PER_MATCH
        ? match
        : parts.map((part) => ({ ...part, rankedAs: match }));
    });
    const forwarding = { ...spec, name: own };
    // The first of several matches with equal precedence wins.
    return matches.length === 0
      ? [forwarding]
      : [{ name, matches, backends: [{ status: 503 }], whenEmpty: "fail" }, forwarding];
  });
  return { ...route.spec, rules };
}

function divertedMatches(destination: ServiceRules): MatchSpec[] {
  return divertingRules(destination)
    .flatMap(({ spec }): readonly MatchSpec[] => spec.matches ?? [{}])
    .map((match) => ({
      ...match,
      caller: match.caller && resolveServiceKey(match.caller, destination.service),
    }));
}

/** Narrows a rule's match to the requests that also meet `other` at the destination; `undefined` if there are none. */
function commonPart(match: MatchSpec, rule: RuleSpec, other: MatchSpec): MatchSpec | undefined {
  const part = guardedPart(match, rule.rewrite, areaOf({ host: other.host, path: pathOf(other) }));
  // Where both test the same field, the forwarding condition stays, so that no other rule loses requests.
  return (
    part && {
      ...part,
      method: part.method ?? other.method,
      caller: part.caller ?? other.caller,
      headers: { ...other.headers, ...part.headers },
      query: { ...other.query, ...part.query },
    }
  );
}
