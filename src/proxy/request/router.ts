import {
  decideRoute,
  mirrorBackend,
  type RoutingContext,
  type RoutingDecision,
} from "../../routing/core/decide.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import { headerOrCookieValue } from "../../routing/core/request-match.ts";
import { withoutQuery } from "../../routing/core/request-target.ts";
import type { RoutedTarget } from "../../routing/core/rule-choice.ts";
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import type { Backend } from "../../routing/core/split.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import type { OutboundRequest } from "../health/core/request-kind.ts";
import { type FailedEndpoints, NO_FAILURES } from "../selection/failed-endpoints.ts";
import { REDIRECT_BACKEND_NAME } from "../telemetry/route-stats.ts";
import type { EndpointBalancer } from "../upstream/endpoint-choice.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

export interface RoutedServices {
  /** @returns `undefined` until the service's endpoints are known. */
  lookup(namespace: string, service: string): UpstreamService | undefined;
  subscribe?(namespace: string, service: string): unknown;
}

export interface RouterOptions<Request> {
  readonly table: RoutedServices;
  readonly random: Random;
  /** Returns the service name under which this process makes calls, or `""` if unknown. */
  readonly caller: () => string;
  readonly stickyKey: RoutingContext<Request>["stickyKey"];
  readonly appliesFilters?: RoutingContext<Request>["appliesFilters"];
  readonly takesCookies?: RoutingContext<Request>["takesCookies"];
}

/** The instances that a request would have used if they could serve it. */
export interface BypassedBackend {
  readonly service: UpstreamService;
  readonly subset: LabelSubset | undefined;
}

/** The state of one request that affects which backends can serve it. */
export interface RoutingQuery<Request> {
  readonly called: UpstreamService;
  readonly rules: ServiceRules;
  readonly request: Request;
  /** `undefined` for a TCP connection, which has no path. */
  readonly target: RoutedTarget | undefined;
}

/** Creates a router for a program's own requests. @param identity replaces the client address in sticky keys */
export function createInProcessRouter(
  options: Omit<RouterOptions<OutboundRequest>, "stickyKey" | "appliesFilters">,
  identity: string,
): RequestRouter<OutboundRequest> {
  const stickyKey = (request: OutboundRequest, field: string): string => {
    if (field === "path") return request.key ?? withoutQuery(request.path);
    return request.key ?? (field === "ip" ? identity : headerOrCookieValue(request, field));
  };
  return new RequestRouter({ ...options, stickyKey });
}

export class RequestRouter<Request extends OutboundRequest> implements RoutingContext<Request> {
  readonly random: Random;
  readonly caller: () => string;
  readonly stickyKey: RoutingContext<Request>["stickyKey"];
  readonly appliesFilters: RoutingContext<Request>["appliesFilters"];
  readonly takesCookies: RoutingContext<Request>["takesCookies"];
  /** The backend that the latest decision chose first, if that backend could not serve the request. */
  passedOver: Backend | undefined;
  readonly #table: RoutedServices;
  /** The service that the request being routed has addressed. */
  #called: UpstreamService | undefined;
  /** The request being routed, if it may be a trial. */
  #request: Request | undefined;
  #failures: FailedEndpoints = NO_FAILURES;
  #avoided: EndpointBalancer | undefined;
  #nowMs = 0;
  #isTcp = false;
  /** Caches the last parsed service key, because one request looks up its backend's service several times. */
  #latest = { key: "", namespace: "", service: "" };

  constructor(options: RouterOptions<Request>) {
    const { table, random, caller, stickyKey, appliesFilters, takesCookies } = options;
    this.takesCookies = takesCookies;
    this.appliesFilters = appliesFilters;
    this.#table = table;
    this.random = random;
    this.caller = caller;
    this.stickyKey = stickyKey;
  }

  /** @param avoided instances whose backend counts as empty */
  decide(
    { called, rules, request, target }: RoutingQuery<Request>,
    nowMs: number,
    failures = NO_FAILURES,
    avoided?: EndpointBalancer,
  ): RoutingDecision {
    this.passedOver = undefined;
    this.#avoided = avoided;
    this.#called = called;
    this.#failures = failures;
    this.#request = failures.tried.length === 0 && avoided === undefined ? request : undefined;
    this.#nowMs = nowMs;
    this.#isTcp = target === undefined;
    const decision = decideRoute(rules, request, target, this);
    this.#request = undefined;
    return decision;
  }

  mirrorOf(mirror: Backend, request: Request): Backend {
    this.#failures = NO_FAILURES;
    this.#avoided = undefined;
    return mirrorBackend(mirror, request, this);
  }

  /** If the service is not known yet, subscribes to it and returns `undefined`. */
  serviceOf(key: ServiceKey, called?: UpstreamService): UpstreamService | undefined {
    if (key === called?.key) return called;
    if (key !== this.#latest.key) this.#latest = { key, ...splitServiceKey(key) };
    const { namespace, service } = this.#latest;
    const found = this.#table.lookup(namespace, service);
    if (found === undefined) this.#table.subscribe?.(namespace, service);
    return found;
  }

  rulesOf(service: ServiceKey): ServiceRules | undefined {
    return this.serviceOf(service)?.rules;
  }

  canServe(backend: Backend): boolean {
    const upstream = this.serviceOf(backend.service, this.#called);
    if (upstream === undefined) return false;
    upstream.health.review(this.#nowMs);
    const balancer = upstream.choiceOf(backend.subset);
    if (balancer === this.#avoided) return false;
    return balancer.canServe(this.#failures.spent) || this.#takesTrial(backend, upstream);
  }

  isAvoided(backend: Backend): boolean {
    const upstream = this.serviceOf(backend.service, this.#called);
    if (!upstream?.choiceOf(backend.subset).isAvoided(this.#failures.tried)) return false;
    return !this.#takesTrial(backend, upstream);
  }

  isLoading({ service }: Backend): boolean {
    return this.serviceOf(service, this.#called) === undefined;
  }

  hasInstances({ service, subset }: Backend): boolean {
    return this.serviceOf(service, this.#called)?.choiceOf(subset).hasInstances === true;
  }

  /** Whether the request tests a backend that it would otherwise pass over. */
  #takesTrial(backend: Backend, upstream: UpstreamService): boolean {
    const [request, nowMs] = [this.#request, this.#nowMs];
    const balancer = upstream.choiceOf(backend.subset);
    if (request && upstream.health.trials.pick(balancer, { request, nowMs })) return true;
    this.passedOver ??= backend;
    return false;
  }

  canFailOver(service: ServiceKey, subset: LabelSubset | undefined): boolean {
    const standby = this.serviceOf(service, this.#called)?.standby;
    return standby?.firstUsable(this.#isTcp ? "tcp" : "http", subset) !== undefined;
  }

  isAwaitingReplacement({ service, subset, status }: Backend): boolean {
    return (
      status === undefined &&
      this.serviceOf(service, this.#called)?.awaitsReplacement(subset) === true
    );
  }

  /** Counts an attempt for each rule that took part in its decision. */
  count(
    decision: RoutingDecision,
    called: UpstreamService,
    outcome: AttemptOutcome,
    latencyMs: number,
  ): void {
    for (
      let step: RoutingDecision | undefined = decision;
      step !== undefined;
      step = step.earlier
    ) {
      const backend = step.redirect === undefined ? step.backend.name : REDIRECT_BACKEND_NAME;
      const stats = this.serviceOf(step.rules.service, called)?.stats.routes;
      stats?.of(step.rule.name, backend).add(outcome, latencyMs);
    }
  }
}
