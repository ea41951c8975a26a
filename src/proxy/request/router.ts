import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import {
  decideRoute,
  mirrorBackend,
  type RoutingContext,
  type RoutingDecision,
} from "../../routing/core/decide.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import type { RouteRequest } from "../../routing/core/request-match.ts";
import { headerOrCookieValue } from "../../routing/core/request-match.ts";
import { withoutQuery } from "../../routing/core/request-target.ts";
import type { RoutedTarget } from "../../routing/core/rule-choice.ts";
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import type { Backend } from "../../routing/core/split.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { REDIRECT_BACKEND_NAME } from "../telemetry/route-stats.ts";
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

/** A request that a program sends directly, without a proxy. */
export interface InProcessRequest extends RouteRequest {
  readonly path: string;
  /** If set, this key replaces the header, cookie, path or address by which sticky splits identify a client. */
  readonly key?: string | undefined;
}

/** Creates a router for a program's own requests. @param identity replaces the client address in sticky keys */
export function createInProcessRouter(
  options: Omit<RouterOptions<InProcessRequest>, "stickyKey" | "appliesFilters">,
  identity: string,
): RequestRouter<InProcessRequest> {
  const stickyKey = (request: InProcessRequest, field: string): string => {
    if (field === "path") return request.key ?? withoutQuery(request.path);
    return request.key ?? (field === "ip" ? identity : headerOrCookieValue(request, field));
  };
  return new RequestRouter({ ...options, stickyKey });
}

const NOTHING_TRIED: readonly EndpointLoad[] = [];

export class RequestRouter<Request extends RouteRequest> implements RoutingContext<Request> {
  readonly random: Random;
  readonly caller: () => string;
  readonly stickyKey: RoutingContext<Request>["stickyKey"];
  readonly appliesFilters: RoutingContext<Request>["appliesFilters"];
  readonly takesCookies: RoutingContext<Request>["takesCookies"];
  readonly #table: RoutedServices;
  /** The service that the request being routed has addressed. */
  #called: UpstreamService | undefined;
  #tried = NOTHING_TRIED;
  #avoided: UpstreamService | undefined;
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

  /**
   * @param rules the rules of `called`
   * @param tried endpoints that failed this request. A backend without other endpoints counts as empty.
   * @param avoided a service whose backends count as empty
   */
  decide(
    called: UpstreamService,
    rules: ServiceRules,
    request: Request,
    target: RoutedTarget | undefined,
    nowMs: number,
    tried = NOTHING_TRIED,
    avoided?: UpstreamService,
  ): RoutingDecision {
    this.#avoided = avoided;
    this.#called = called;
    this.#tried = tried;
    this.#nowMs = nowMs;
    this.#isTcp = target === undefined;
    return decideRoute(rules, request, target, this);
  }

  mirrorOf(mirror: Backend, request: Request): Backend {
    this.#tried = NOTHING_TRIED;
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

  canServe({ service, subset }: Backend): boolean {
    const upstream = this.serviceOf(service, this.#called);
    if (upstream === undefined || upstream === this.#avoided) return false;
    upstream.reviewEjections(this.#nowMs);
    return upstream.choiceOf(subset).canServe(this.#tried);
  }

  canFailOver(service: ServiceKey, subset: LabelSubset | undefined): boolean {
    const failover = this.serviceOf(service, this.#called)?.failover;
    return failover?.firstUsable(this.#isTcp ? "tcp" : "http", subset) !== undefined;
  }

  isHolding({ service, subset, status }: Backend): boolean {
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
