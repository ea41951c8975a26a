import { hash32 } from "../../shared/core/hash.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { combineMessageChanges, type MessageChanges, redirectLocation } from "./message-changes.ts";
import type { RouteRequest } from "./request-match.ts";
import type { RedirectSpec } from "./route-spec.ts";
import {
  chooseRule,
  type RoutedTarget,
  type RuleChoiceContext,
  type RuleSelection,
} from "./rule-choice.ts";
import {
  type CompiledRule,
  type Guard,
  mergeFilterLists,
  type RequestHandling,
  type ServiceRules,
} from "./service-rules.ts";
import { type Backend, chooseBackend, statusBackend, type TrafficSplit } from "./split.ts";
import { drawVisitorKey, visitorCookie } from "./visitor-key.ts";

export interface RoutingContext<Request> extends RuleChoiceContext<Request> {
  readonly random: Random;
  /** @returns `undefined` for a service without rules */
  rulesOf(service: ServiceKey): ServiceRules | undefined;
  /** Whether a backend has a healthy instance. */
  canServe(backend: Backend): boolean;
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
    const { service, subset, status } = decision.backend;
    const isPassedOn = service !== decision.rules.service && status === undefined;
    const theirs = isPassedOn ? facts.rulesOf(service) : undefined;
    const next = subset === undefined ? theirs : theirs?.within(subset);
    if (next === undefined) break;
    decision = decideOne(next, request, hop === 1 ? decision : undefined, facts, decision);
  }
  return decision;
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
  const refusal = refusalOf(rules, choice, rule, request, facts);
  const redirect = refusal ? undefined : redirectOf(wanted, request, given.strippedPrefix + path);
  const strippedPrefix =
    given.strippedPrefix + (rewrite?.prefix === "/" ? choice?.match?.path : "");
  let handling = handlingOf(rule, choice?.guards, earlier);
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

function handlingOf(
  rule: CompiledRule,
  guards: readonly Guard[] | undefined,
  earlier: RoutingDecision | undefined,
): RequestHandling {
  const own =
    guards?.reduceRight((inner, guard) => guard.protect(inner), rule.handling) ?? rule.handling;
  return earlier === undefined ? own : mergeHandling(earlier.handling, own);
}

/** Returns an error backend if the request must be rejected: its path is ambiguous, or its filters cannot be applied. */
function refusalOf<Request>(
  { service }: ServiceRules,
  choice: RuleSelection | undefined,
  { isGuarded, name }: CompiledRule,
  request: Request,
  facts: RoutingContext<Request>,
): Backend | undefined {
  if (choice?.isAmbiguous === true)
    return { ...statusBackend(service, 400), why: "Servers resolve this path differently" };
  const guard = choice?.guards?.[0];
  if ((!isGuarded && guard === undefined) || facts.appliesFilters?.(request) === true)
    return undefined;
  const owner = guard === undefined ? `rule ${name}` : `guard ${guard.name}`;
  const why = `The ${owner} of ${service} has a filter that holds only for the clients of an agent or a gateway`;
  return { ...statusBackend(service, 503), why };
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
  { fallback, whole, service }: ServiceRules,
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
  if (other !== undefined || failsWhenEmpty || first.service !== service) return other ?? first;
  return chooseBackend(fallback.split.backends, key, random, isEligible) ?? whole;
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
