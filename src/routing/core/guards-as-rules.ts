import { commonHost, isUnderPrefix, pathOf } from "./request-match.ts";
import {
  guardName,
  type MatchSpec,
  type RouteSpec,
  type RuleSpec,
  ruleName,
} from "./route-spec.ts";
import { normalizeMatch, toLenientMatch } from "./rule-path.ts";

/** The maximum JSON length that converted guards may add to a Route. Above this limit, all requests fail. */
const MAX_ADDED_LENGTH = 128 * 1_024;

/** A match whose host and path are normalised as a lenient server would read them, for example ignoring case. */
export interface Area {
  readonly spec: MatchSpec;
  readonly host: string;
  /** The path or prefix; `undefined` for a regular expression. */
  readonly path: string | undefined;
  readonly isExact: boolean;
}

export function unavailableRule({ name, matches }: RuleSpec): RuleSpec {
  return { name, matches, response: { status: 503 } };
}

/**
 * Returns a Route's rules for clients that do not support `guards`. Each guard becomes a failing rule that outranks
 * every match that it overlaps. The rule may fail more requests than the guard protects, but never fewer.
 */
export function guardsAsFailingRules({ rules: given, guards = [] }: RouteSpec): RouteSpec["rules"] {
  if (guards.length === 0) return given;
  const rules = (given ?? []).map((rule, i) => ({ ...rule, name: ruleName(rule, i) }));
  // The empty match represents the requests that match no rule.
  const rivals = [{}, ...rules.flatMap(({ matches = [] }) => matches)].map(areaOf);
  const closed: RuleSpec[] = [];
  let addedLength = 0;
  for (const [i, guard] of guards.entries()) {
    const name = guardName(guard, i);
    const matches = new Map<string, MatchSpec>();
    for (const match of overlaps((guard.matches ?? [{}]).map(areaOf), rivals)) {
      const text = JSON.stringify(match);
      addedLength += text.length;
      if (addedLength > MAX_ADDED_LENGTH) return [unavailableRule({ name })];
      matches.set(text, match);
    }
    closed.push(unavailableRule({ name, matches: [...matches.values()] }));
  }
  // The failing rules come first, because the first of several matches with equal precedence wins.
  return [...closed, ...rules];
}

export function areaOf(spec: MatchSpec): Area {
  const { exact, regex, prefix = "" } = pathOf(toLenientMatch(spec));
  const path = regex === undefined ? (exact ?? prefix).replace(/\/$/, "") : undefined;
  return { spec, host: spec.host?.toLowerCase() ?? "*", path, isExact: exact !== undefined };
}

/** Yields the intersection of each rule match with each guarded location. It ranks at least as high as the match. */
function* overlaps(guarded: readonly Area[], rivals: readonly Area[]): Generator<MatchSpec> {
  for (const area of guarded) {
    for (const rival of rivals) {
      const host = commonHost(area.host, rival.host);
      const match = host && withCommonPath(area, rival);
      if (match) yield { ...match, host: host === "*" ? undefined : host };
    }
  }
}

export function withCommonPath(guarded: Area, rival: Area): MatchSpec | undefined {
  const [own, theirs] = [guarded.path, rival.path];
  if (own === undefined || theirs === undefined) return rival.spec;
  if (isUnderPrefix(own, theirs) && (!guarded.isExact || (rival.isExact && own === theirs)))
    return rival.spec;
  if (rival.isExact || !isUnderPrefix(theirs, own)) return undefined;
  // Use the guard's path only if the rival prefix has no escapes or parameters, which could make it rank higher.
  const isPlain = !/[%;\\]/.test(pathOf(normalizeMatch(rival.spec)).prefix ?? "");
  return isPlain ? { ...rival.spec, grpc: undefined, path: guarded.spec.path } : rival.spec;
}
