import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import { failoverSubset } from "../../routing/core/failover-subset.ts";
import { isInSubset } from "../../routing/core/label-subset.ts";
import { combineMessageChanges, type MessageChanges } from "../../routing/core/message-changes.ts";
import type { RouteRequest } from "../../routing/core/request-match.ts";
import type { RoutedTarget } from "../../routing/core/rule-choice.ts";
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import { isSelectedByRoute } from "../../routing/core/split.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { RequestRouter } from "./router.ts";

/** The routing state of one request to a service that has rules. */
export class RequestRouting<Request extends RouteRequest> {
  decision: RoutingDecision;
  readonly #router: RequestRouter<Request>;
  readonly #called: UpstreamService;
  readonly #rules: ServiceRules;
  readonly #request: Request;
  readonly #target: RoutedTarget | undefined;
  #ofFilters: MessageChanges | undefined;

  /** @param target `undefined` for a TCP connection, which has no path */
  constructor(
    router: RequestRouter<Request>,
    called: UpstreamService,
    rules: ServiceRules,
    request: Request,
    target: RoutedTarget | undefined,
    nowMs: number,
  ) {
    this.#router = router;
    this.#called = called;
    this.#rules = rules;
    this.#request = request;
    this.#target = target;
    this.decision = router.decide(called, rules, request, target, nowMs);
  }

  /** The service that the rules chose; `undefined` until its endpoints are known. */
  get service(): UpstreamService | undefined {
    return this.#router.serviceOf(this.decision.backend.service, this.#called);
  }

  get filterChanges(): MessageChanges | undefined {
    return this.#ofFilters;
  }

  applyFilterChanges(changes: MessageChanges | undefined): void {
    this.#ofFilters = changes;
    this.#take(this.decision);
  }

  #take(decision: RoutingDecision): void {
    const changes = combineMessageChanges(decision.handling.changes, this.#ofFilters);
    this.decision = changes === decision.changes ? decision : { ...decision, changes };
  }

  /**
   * Prepares a retry. Keeps the backend if it has an untried endpoint, and otherwise routes as if it were empty.
   * @returns the service of the next attempt
   */
  rerouteForRetry(
    service: UpstreamService,
    tried: readonly EndpointLoad[],
    nowMs: number,
  ): UpstreamService {
    if (service.choiceOf(this.decision.backend.subset).canServe(tried)) return service;
    const next = this.#alternative(tried, nowMs);
    if (next === undefined) return service;
    this.#take(next.decision);
    return next.service;
  }

  /** Whether a retry would find a usable endpoint besides `tried`, in this backend or in another one. */
  canRetry(service: UpstreamService, tried: readonly EndpointLoad[], nowMs: number): boolean {
    if (service.choiceOf(this.decision.backend.subset).canServe(tried)) return true;
    const next = this.#alternative(tried, nowMs);
    if (next === undefined) return false;
    if (next.service.choiceOf(next.decision.backend.subset).canServe(tried)) return true;
    const { rules, rule, backend } = next.decision;
    const isOther = backend !== this.decision.backend;
    return (
      isOther &&
      this.#router.canFailOver(backend.service, failoverSubset(rules, rule.split, backend))
    );
  }

  /** Gives the service a fallback backend, so that it may eject all its endpoints. Call before recording a failure. */
  offerFallback(service: UpstreamService, nowMs: number): void {
    const next = this.#alternative([], nowMs, service);
    if (next === undefined || next.service === service) return;
    const { subset } = next.decision.backend;
    service.fallback = () => next.service.choiceOf(subset).usable;
  }

  #alternative(
    tried: readonly EndpointLoad[],
    nowMs: number,
    avoided?: UpstreamService,
  ): { readonly decision: RoutingDecision; readonly service: UpstreamService } | undefined {
    const [router, called] = [this.#router, this.#called];
    const next = router.decide(
      called,
      this.#rules,
      this.#request,
      this.#target,
      nowMs,
      tried,
      avoided,
    );
    const service = router.serviceOf(next.backend.service, called);
    // Prefer a healthy backend of the rule to the whole service, which includes versions that should get no traffic.
    const isWorse = next.backend === next.rules.whole && this.#hasHealthy();
    const isResponse = (next.redirect ?? next.backend.status) !== undefined;
    if (service === undefined || isResponse || isWorse) return undefined;
    return hasSameFilters(this.decision, next) ? { decision: next, service } : undefined;
  }

  /**
   * Whether a session may keep its endpoint: true if a backend of the rule contains the endpoint, or if the endpoint's
   * sessions are draining.
   */
  keepsSessionEndpoint({ endpoint }: EndpointLoad, nowMs: number): boolean {
    const { backend: chosen, rule, rules } = this.decision;
    const own = [chosen, ...rule.split.backends].filter(
      ({ service }) => service === chosen.service,
    );
    let backend = own.find(({ subset }) => isInSubset(endpoint.metadata, subset));
    if (
      backend === undefined &&
      this.service?.replacedSessions?.keepsSessions(endpoint.id, nowMs)
    ) {
      const successor = own.find((one) => isSelectedByRoute(one, endpoint.metadata));
      // Retries go to the new version. The backend is renamed, so that the new version's statistics omit this request.
      backend = successor && { ...successor, name: rules.whole.name };
    }
    if (backend !== undefined) this.decision = { ...this.decision, backend };
    return backend !== undefined;
  }

  /** @param isForeign whether another region served the attempt, which then says nothing about a local version */
  count(outcome: AttemptOutcome, latencyMs: number, isForeign = false): void {
    if (isForeign && this.decision.backend.subset !== undefined) return;
    this.#router.count(this.decision, this.#called, outcome, latencyMs);
  }

  #hasHealthy(): boolean {
    return this.decision.rule.split.backends.some(({ service, subset }) =>
      this.#router.serviceOf(service, this.#called)?.choiceOf(subset).canServe([]),
    );
  }
}

/** Filters do not run again on a retry, so the retry's rule must have the same filters as the first attempt's. */
function hasSameFilters(
  { handling: first }: RoutingDecision,
  { handling: second }: RoutingDecision,
): boolean {
  const [passed = [], needed = []] = [first.filters, second.filters];
  return passed.length === needed.length && passed.every((use, i) => use === needed[i]);
}
