import { isEnvoy, type XdsClientKind } from "../../../../discovery/core/xds/client-kind.ts";
import { isFailClosedRule } from "../../../../routing/core/guarded-route.ts";
import type { CompiledMatch, MatchCondition } from "../../../../routing/core/request-match.ts";
import type { CompiledRule, ServiceRules } from "../../../../routing/core/service-rules.ts";
import { clusterName, type XdsResourceName } from "../../../../routing/core/xds-resource-name.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import { withClosedSpellings } from "./closed-paths.ts";

/** Decides which routing rules each kind of xDS client supports. Clients ACK even the settings they ignore. */

/** grpcio 1.86 fails calls immediately if `max_stream_duration` is 2 s or less. */
const MIN_C_CORE_TIMEOUT_MS = 5_000;

/** Envoy rejects all routes if a regex needs over 100 RE2 instructions. The rest of the query regex needs about 30. */
const MAX_NAME_PATTERN_LENGTH = 60;

export interface XdsClientProfile {
  readonly id: string;
  readonly kind: XdsClientKind;
  /** Whether the client subscribes to the service's routes. False for a proxy with its own routes. */
  readonly takesRoutes: boolean;
  /** Whether the client reaches the service only through another service's Route. */
  readonly isForwarded: boolean;
  /** Whether the client is an Envoy whose listeners are unknown, so that it may never call the service. */
  readonly isUnconfirmed: boolean;
  readonly hasIdentity: boolean;
  /** Whether the client connects with the identity of a service, which a match by caller needs. */
  readonly hasCallerName: boolean;
  /** 40 for Envoy 1.40. */
  readonly envoyMinor: number | undefined;
}

export interface ClusterWeight {
  readonly name: string;
  readonly weight: number;
}

/** Returns a rule's weighted clusters: one for the service's own backends, and one per other service. */
export function weightedClustersOf(
  { split }: CompiledRule,
  named: XdsResourceName,
): ClusterWeight[] {
  const total = split.backends.reduce((sum, { weight }) => sum + weight, 0);
  return [...Map.groupBy(split.backends, ({ service }) => service)].map(([key, backends]) => {
    const share = backends.reduce((sum, { weight }) => sum + weight, 0) / total;
    const own = key === named.key ? { ...named, split: split.name } : { key, port: undefined };
    // The other service's cluster has all of its instances. A cluster with an invalid name is empty, and clients quote the name.
    const isUnreachable = key !== named.key && backends.some(({ subset }) => subset !== undefined);
    const name = isUnreachable
      ? `xDS cannot select a subset of the service ${key}`
      : clusterName(own);
    return { name, weight: Math.max(1, Math.round(share * 1_000_000)) };
  });
}

/** Returns the names of the clusters that a service's splits need in addition to its default cluster. */
export function splitClusterNames({ service: key, rules, fallback }: ServiceRules): string[] {
  const splits = new Set(rules.map(({ split }) => split));
  splits.delete(fallback.split);
  return [...splits]
    .filter(({ backends }) => backends.some(({ service }) => service === key))
    .map(({ name }) => clusterName({ key, port: undefined, split: name }));
}

export interface ClientMatch extends CompiledMatch<CompiledRule> {
  /** Why the client must fail the matching requests. Skipping the match would send them to a broader rule. */
  readonly failure?: string;
}

/**
 * Returns the matches to send to a client, in order of precedence, with the conditions that it must test.
 * @param caller the service of the client's identity. Without one, it matches no `caller`, like an agent without a name.
 */
export function matchesForClient(
  client: XdsClientKind,
  { index }: ServiceRules,
  caller: ServiceKey | undefined,
): ClientMatch[] {
  const matches = isEnvoy(client) ? withClosedSpellings(index.matches) : index.matches;
  return matches.flatMap((given) => {
    const match = isFailClosedRule(given.target.spec) ? widened(client, given) : given;
    const conditions: MatchCondition[] = [];
    for (const condition of match.conditions) {
      const value = constantValue(client, condition, caller);
      if (value === undefined) conditions.push(condition);
      else if (!condition.holds(value)) return [];
    }
    return isEnvoy(client) ? forEnvoy({ ...match, conditions }) : forGrpc({ ...match, conditions });
  });
}

/** Returns the value that all requests of a client have. gRPC calls are POSTs without a query, and grpc-js ignores such tests. */
function constantValue(
  client: XdsClientKind,
  { source }: MatchCondition,
  caller: ServiceKey | undefined,
): string | undefined {
  if (source === "caller") return caller ?? "";
  if (isEnvoy(client) || source === "header") return undefined;
  return source === "method" ? "POST" : "";
}

/** Drops the conditions from a deny-all rule that a client may evaluate differently than an agent. */
function widened(client: XdsClientKind, match: ClientMatch): ClientMatch {
  const conditions = match.conditions.filter(
    (one) => one.source !== "caller" && !(isEnvoy(client) && isAbsentQuery(one)),
  );
  return { ...match, host: isEnvoy(client) ? match.host : "*", conditions };
}

/** Node's gRPC library rejects all routes if any route is a redirect. */
function forGrpc(match: ClientMatch): ClientMatch {
  const { name, spec } = match.target;
  if (spec.redirect === undefined) return match;
  return { ...match, failure: `the rule ${name} redirects, and gRPC cannot follow a redirect` };
}

function forEnvoy(match: ClientMatch): ClientMatch {
  if (!match.conditions.some(isTooLongForEnvoy)) return match;
  const conditions = match.conditions.filter((one) => !isTooLongForEnvoy(one));
  const failure = `the rule ${match.target.name} names a query parameter that is too long`;
  return { ...match, conditions, failure };
}

export function isAbsentQuery({ source, text }: MatchCondition): boolean {
  return source === "query" && text.present === false;
}

export function isTooLongForEnvoy(condition: MatchCondition): boolean {
  return isAbsentQuery(condition) && namePattern(condition.name).length > MAX_NAME_PATTERN_LENGTH;
}

/** Matches a `:path` whose query gives the parameter a value. Envoy's query matchers cannot be inverted. */
export function queryPresenceRegex(name: string): string {
  return String.raw`[^?]*\?(?:\C*&)?${namePattern(name)}=[^&]\C*`;
}

/** Matches a parameter's name with or without percent-encoding. */
function namePattern(name: string): string {
  return name.toWellFormed().replace(/[^\w-]/gu, (character) => {
    const plain = character === " " ? "+" : character;
    const escaped = plain.replace(/[!-~]/, "\\$&");
    const encoded = encodeURIComponent(character);
    return encoded === character ? escaped : `(?:${escaped}|${encoded})`;
  });
}

export function timeoutFor(client: XdsClientKind, { handling }: CompiledRule): number | undefined {
  const { timeoutMs } = handling;
  return client === "c-core" && (timeoutMs ?? 0) < MIN_C_CORE_TIMEOUT_MS ? undefined : timeoutMs;
}

/** Whether the rule mirrors to another service's default cluster, which every proxy has. */
export function mirrorsToOtherService(
  { handling }: CompiledRule,
  { service }: ServiceRules,
): boolean {
  const { backend } = handling.mirror ?? {};
  return backend !== undefined && backend.service !== service && backend.subset === undefined;
}
