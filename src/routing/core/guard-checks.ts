/** Finds the guards that a request must pass, however the request reaches their service. */
import { mergeSlashes, normalizeKeepingSlashes } from "../../shared/core/normal-path.ts";
import type { MessageChanges } from "./message-changes.ts";
import type { RouteRequest } from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import {
  chooseRule,
  preflightMethod,
  type RoutedTarget,
  type RuleChoiceContext,
  type RuleSelection,
} from "./rule-choice.ts";
import { lenientPathReadings } from "./rule-path.ts";
import type {
  AppliedFilter,
  CompiledRule,
  Guard,
  RequestHandling,
  ServiceRules,
} from "./service-rules.ts";
import { type Backend, backendsAndFallbacks, statusBackend } from "./split.ts";

/** A request as the Routes of other services have changed it. */
interface ForwardedTarget extends RoutedTarget {
  readonly changes: MessageChanges | undefined;
  readonly handling: RequestHandling;
}

/** What a guarded service requires of a request that the service's own rules do not route. */
export interface EntryCheck {
  /** The path to forward. It is normalised, so that the instance receives the path that was checked. */
  readonly path: string;
  /** The filters to run in addition to those that the request already has. */
  readonly filters: readonly AppliedFilter[] | undefined;
  /** Removes the headers that only the service's filters may set. */
  readonly changes: MessageChanges | undefined;
  /** If set, the request must not reach the service. */
  readonly refusal: Backend | undefined;
}

/** Applies a service's guards and guarded rules to a request that comes through a subset, a mirror or a loop. */
export function checkEntry<Request extends RouteRequest>(
  rules: ServiceRules,
  request: Request,
  target: ForwardedTarget,
  facts: RuleChoiceContext<Request>,
): EntryCheck {
  const choice = chooseRule(rules, request, target, facts, { keepsPath: true });
  const rule = choice.match?.target ?? rules.fallback;
  const guards = guardsAfterRewrites(
    rules,
    request,
    choice,
    target.path,
    target.changes?.host,
    undefined,
    facts.caller,
  );
  // A CORS preflight is matched as the request that it announces, which is safe only if the CORS filter responds to it.
  const needsFilters = rule.isGuarded || guards.length > 0 || preflightMethod(request) !== "";
  const filters = needsFilters ? guardedHandling(rule, guards).filters : undefined;
  return {
    path: choice.path,
    filters: filters?.filter((use) => !target.handling.filters?.includes(use)),
    changes: rules.identityHeaderRemoval,
    refusal: refusalOf(rules, choice, guards, request, facts),
  };
}

/**
 * Returns the guards of `choice`, and those that cover the request only under a rewritten host or path.
 * @param path the path with which the request arrives at the service's Route
 * @param host the host that an earlier Route has set, if any
 * @param rule the service's own rule that routes the request, if any
 */
export function guardsAfterRewrites(
  rules: ServiceRules,
  request: RouteRequest,
  choice: RuleSelection,
  path: string,
  host: string | undefined,
  rule: CompiledRule | undefined,
  caller: () => string,
): readonly Guard[] {
  const { guards, service } = rules;
  const found = choice.guards ?? [];
  // A path that is rewritten for another service names a page of that service, which this Route's guards do not describe.
  const isRewritten =
    rule?.spec.rewrite !== undefined &&
    backendsAndFallbacks(rule.split).some(
      (one) => one.service === service && one.status === undefined,
    );
  if (host === undefined && !isRewritten) return found;
  const arriving = locationOf(request, host, path);
  const leaving = isRewritten && locationOf(request, rule.spec.rewrite?.host ?? host, choice.path);
  const covering = guards.filter(
    (guard) =>
      found.includes(guard) ||
      guard.appliesTo(...arriving) ||
      // An exception names the path that clients request, so it holds whatever the same Route rewrites that path to.
      (leaving && guard.appliesTo(...leaving) && !guard.exempts(...arriving)),
  );
  const ofHost = host === undefined ? [] : rulesAt(rules, arriving, path, caller);
  const skipped = ofHost.filter((one) => one !== choice.match?.target);
  return [...covering, ...skipped.flatMap((one) => rules.ruleGuards.get(one) ?? [])];
}

/** Returns the rule for a location. If the path's spelling evades guarded rules, returns those rules instead. */
function rulesAt(
  rules: ServiceRules,
  [request, , readings]: Parameters<Guard["appliesTo"]>,
  path: string,
  caller: () => string,
): CompiledRule[] {
  const target = { path, strippedPrefix: "" };
  const { match, isAmbiguous } = chooseRule(
    rules,
    request,
    target,
    { caller },
    { keepsPath: true },
  );
  const query = path.slice(withoutQuery(path).length);
  const matches = isAmbiguous
    ? readings.map((one) => rules.guardIndex?.find(request, one + query, caller))
    : [match];
  return [...new Set(matches.flatMap((one) => one?.target ?? []))];
}

function locationOf(
  request: RouteRequest,
  host: string | undefined,
  target: string,
): Parameters<Guard["appliesTo"]> {
  const sent = withoutQuery(target);
  const path = mergeSlashes(normalizeKeepingSlashes(sent) ?? sent);
  const header = (name: string): string => request.header(name);
  return [
    { method: request.method, host: host ?? request.host, header },
    path,
    lenientPathReadings(path),
  ];
}

export function guardedHandling(
  { handling }: CompiledRule,
  guards: readonly Guard[] | undefined,
): RequestHandling {
  return guards?.reduceRight((inner, guard) => guard.protect(inner), handling) ?? handling;
}

/** Returns an error backend if the request must be rejected: its path is ambiguous, or its filters cannot be applied. */
export function refusalOf<Request>(
  { service, fallback }: ServiceRules,
  choice: RuleSelection | undefined,
  guards: readonly Guard[] | undefined,
  request: Request,
  facts: RuleChoiceContext<Request>,
): Backend | undefined {
  if (choice?.isAmbiguous === true)
    return { ...statusBackend(service, 400), why: "Servers resolve this path differently" };
  const { isGuarded, name } = choice?.match?.target ?? fallback;
  const guard = guards?.[0];
  if ((!isGuarded && guard === undefined) || facts.appliesFilters?.(request) === true)
    return undefined;
  const owner = guard === undefined ? `rule ${name}` : `guard ${guard.name}`;
  const why = `The ${owner} of ${service} has a filter that holds only for the clients of an agent or a gateway`;
  return { ...statusBackend(service, 503), why };
}
