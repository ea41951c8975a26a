import { hash32 } from "../../shared/core/hash.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { failoverSubset } from "./failover-subset.ts";
import {
  checkEntry,
  type EntryCheck,
  guardedHandling,
  guardsAfterRewrites,
  refusalOf,
} from "./guard-checks.ts";
import type { LabelSubset } from "./label-subset.ts";
import { combineMessageChanges, type MessageChanges, redirectLocation } from "./message-changes.ts";
import type { RouteRequest } from "./request-match.ts";
import type { RedirectSpec } from "./route-spec.ts";
import { chooseRule, type RoutedTarget, type RuleChoiceContext } from "./rule-choice.ts";
import {
  type CompiledRule,
  mergeFilterLists,
  type RequestHandling,
  type ServiceRules,
} from "./service-rules.ts";
import { type Backend, chooseBackend, type TrafficSplit } from "./split.ts";
import { drawVisitorKey, visitorCookie } from "./visitor-key.ts";

export interface RoutingContext<Request> extends RuleChoiceContext<Request> {
  readonly random: Random;
  /** @returns `undefined` for a service without rules */
  rulesOf(service: ServiceKey): ServiceRules | undefined;
  /** Whether a backend has a healthy instance. */
  canServe(backend: Backend): boolean;
  /** Whether requests to a backend wait for the replacement of its last instance. Default: they do not. */
  isHolding?(backend: Backend): boolean;
  /** Whether another region has a usable instance of the service in this subset. Default: none has. */
  canFailOver?(service: ServiceKey, subset: LabelSubset | undefined): boolean;
  /**
   * @param field `header:NAME` or `cookie:NAME`, as in `sticky`
   * @returns `""` if the request lacks the field
   */
  stickyKey(request: Request, field: string): string;
  /** Whether the response can give the client a cookie. Default: it cannot. */
  readonly takesCookies?: ((request: Request) => boolean) | undefined;
}

/** The result of routing a request: its backend and handling. `path` is the path to forward. */
export interface RoutingDecision extends RoutedTarget {
  readonly rules: ServiceRules;
  readonly rule: CompiledRule;
  readonly backend: Backend;
  /** The backend's port name, or else the port that the `earlier` decision named for the same service. */
  readonly port: string | undefined;
  /** The rule's handling, with unset fields taken from the `earlier` decision. */
  readonly handling: RequestHandling;
  /** A shortcut for `handling.changes`. */
  readonly changes: MessageChanges | undefined;
  /** If set, the client receives this redirect and the request is not forwarded. */
  readonly redirect: { readonly status: number; readonly location: string } | undefined;
  /** The preceding decision, if another service's rules forwarded the request to this service. */
  readonly earlier: RoutingDecision | undefined;
}

/**
 * Routes a request by a service's rules. If the backend is another service, that service's rules apply too, but only
 * for one hop, so that rules cannot loop. If the backend is a subset of another service, only its rollout applies.
 * The guards of every service on the way apply in all cases.
 * @param target `undefined` for a TCP connection, to which only the Route's top-level backends apply
 */
export function decideRoute<Request extends RouteRequest>(
  rules: ServiceRules,
  request: Request,
  target: RoutedTarget | undefined,
  facts: RoutingContext<Request>,
): RoutingDecision {
  let decision = decideOne(rules, request, target, facts, undefined);
  for (let hop = 1; hop <= 2 && decision.redirect === undefined; hop++) {
    const { subset } = decision.backend;
    const theirs = rulesOfOtherService(decision, facts);
    if (theirs?.isGuarded === true && (subset !== undefined || hop === 2)) {
      decision = withEntryCheck(decision, checkEntry(theirs, request, decision, facts));
      if (decision.backend.status !== undefined) break;
    }
    const next = subset === undefined ? theirs : theirs?.within(subset);
    if (next === undefined) break;
    decision = decideOne(next, request, hop === 1 ? decision : undefined, facts, decision);
  }
  return decision;
}

function rulesOfOtherService<Request>(
  { backend: { service, status }, rules }: RoutingDecision,
  facts: RoutingContext<Request>,
): ServiceRules | undefined {
  return service !== rules.service && status === undefined ? facts.rulesOf(service) : undefined;
}

/** Chooses the backend for a mirrored request. The mirror service's rollout also applies to mirrored requests. */
export function mirrorBackend<Request extends RouteRequest>(
  mirror: Backend,
  request: Request,
  facts: RoutingContext<Request>,
): Backend {
  const rules = facts.rulesOf(mirror.service)?.within(mirror.subset);
  if (rules === undefined) return mirror;
  return backendOf(rules, rules.fallback, stickyKeyOf(rules.fallback.split, request, facts), facts);
}

/** Returns the sticky key by which a split chooses the request's backend; `""` if the choice is random. */
export function stickyKeyOf<Request>(
  { sticky, visitorField }: TrafficSplit,
  request: Request,
  facts: Pick<RoutingContext<Request>, "stickyKey">,
): string {
  if (sticky === undefined) return "";
  return (
    (visitorField && facts.stickyKey(request, visitorField)) || facts.stickyKey(request, sticky)
  );
}

const NO_TARGET: RoutedTarget = { path: "", strippedPrefix: "" };

function decideOne<Request extends RouteRequest>(
  rules: ServiceRules,
  request: Request,
  target: RoutedTarget | undefined,
  facts: RoutingContext<Request>,
  earlier: RoutingDecision | undefined,
): RoutingDecision {
  const choice = target && chooseRule(rules, request, target, facts);
  const rule = choice?.match?.target ?? rules.fallback;
  const given = target ?? earlier ?? NO_TARGET;
  const { path } = choice ?? given;
  const { rewrite, redirect: wanted } = rule.spec;
  const guards =
    choice && rules.isGuarded
      ? guardsAfterRewrites(
          rules,
          request,
          choice,
          given.path,
          earlier?.changes?.host,
          rule,
          facts.caller,
        )
      : undefined;
  const refusal = refusalOf(rules, choice, guards, request, facts);
  const redirect = refusal ? undefined : redirectOf(wanted, request, given.strippedPrefix + path);
  const strippedPrefix =
    given.strippedPrefix + (rewrite?.prefix === "/" ? choice?.match?.path : "");
  const own = guardedHandling(rule, guards);
  let handling = earlier === undefined ? own : mergeHandling(earlier.handling, own);
  let key = stickyKeyOf(rule.split, request, facts);
  const { visitorField } = rule.split;
  if (key === "" && visitorField !== undefined && facts.takesCookies?.(request)) {
    key = drawVisitorKey(rule.split, facts);
    const changes = combineMessageChanges(handling.changes, visitorCookie(visitorField, key));
    handling = { ...handling, changes };
  }
  const backend = refusal ?? backendOf(rules, rule, key, facts);
  const port = backend.port ?? (backend.service === rules.service ? earlier?.port : undefined);
  return {
    path: redirect === undefined ? path : given.path,
    strippedPrefix,
    isPublic: given.isPublic,
    changes: handling.changes,
    rules,
    rule,
    backend,
    port,
    handling,
    redirect,
    earlier,
  };
}

/** Adds the requirements of the backend's service, whose rules do not route this request. */
function withEntryCheck(decision: RoutingDecision, check: EntryCheck): RoutingDecision {
  const changes = combineMessageChanges(decision.changes, check.changes);
  const filters = mergeFilterLists(decision.handling.filters, check.filters);
  return {
    ...decision,
    path: check.path,
    backend: check.refusal ?? decision.backend,
    changes,
    handling: { ...decision.handling, changes, filters },
  };
}

function redirectOf(
  spec: RedirectSpec | undefined,
  request: RouteRequest,
  path: string,
): RoutingDecision["redirect"] {
  if (spec === undefined) return undefined;
  const scheme = request.header("x-forwarded-proto") === "https" ? "https" : "http";
  const location = redirectLocation(spec, { scheme, host: request.host, path });
  return { status: spec.status ?? 302, location };
}

function backendOf<Request>(
  rules: ServiceRules,
  { split }: CompiledRule,
  stickyKey: string,
  facts: RoutingContext<Request>,
): Backend {
  const { backends, failsWhenEmpty } = split;
  const { random } = facts;
  const key = stickyKey === "" ? undefined : hash32(stickyKey);
  const first = chooseBackend(backends, key, random) ?? backends[0];
  if (first.status !== undefined || facts.canServe(first)) return first;
  const isEligible = (one: Backend): boolean =>
    (!failsWhenEmpty || one.origin === first.origin) && facts.canServe(one);
  const other = chooseBackend(backends, key, random, isEligible);
  if (other !== undefined) return other;
  const { fallback, whole, service } = rules;
  const last =
    first.service === service && !failsWhenEmpty
      ? (chooseBackend(fallback.split.backends, key, random, isEligible) ?? whole)
      : first;
  if (facts.canServe(last)) return last;
  const canFailOver = (one: Backend): boolean =>
    one.status === undefined &&
    (!failsWhenEmpty || one.origin === first.origin) &&
    facts.canFailOver?.(one.service, failoverSubset(rules, split, one)) === true;
  const foreign = chooseBackend(backends, key, random, canFailOver);
  if (foreign !== undefined || canFailOver(last)) return foreign ?? last;
  // A backend that is restarting is a better choice than one that is down.
  const isHolding = (one: Backend): boolean =>
    (!failsWhenEmpty || one.origin === first.origin) && facts.isHolding?.(one) === true;
  if (!backends.some(isHolding) || isHolding(last)) return last;
  return chooseBackend(backends, key, random, isHolding) ?? last;
}

/** Merges the handling of two rules. The second rule wins, because it is closer to the instances. */
function mergeHandling(first: RequestHandling, second: RequestHandling): RequestHandling {
  return {
    timeoutMs: second.timeoutMs ?? first.timeoutMs,
    attemptTimeoutMs: second.attemptTimeoutMs ?? first.attemptTimeoutMs,
    retries: second.retries ?? first.retries,
    changes: combineMessageChanges(first.changes, second.changes),
    mirror: second.mirror ?? first.mirror,
    fault: second.fault ?? first.fault,
    filters: mergeFilterLists(first.filters, second.filters),
  };
}
