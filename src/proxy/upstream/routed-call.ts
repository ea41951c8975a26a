import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LoadReport } from "../../balancing/core/load-report.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import { drawFault } from "../../routing/core/fault.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { Random } from "../../shared/core/random.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { ForeignChoice } from "../failover/service-failover.ts";
import type { RequestRouting } from "../request/request-routing.ts";
import type { InProcessRequest } from "../request/router.ts";
import type { CallRequest, CallRoute, ChannelEndpoint } from "./channel-balancing.ts";
import type { BalancedEndpoint } from "./channel-endpoint.ts";
import type { EndpointBalancer } from "./endpoint-choice.ts";
import type { UpstreamService } from "./upstream-service.ts";
import { explainUnroutable } from "./why-empty.ts";

export interface RoutedCallContext {
  readonly clock: Clock;
  readonly random: Random;
  hashOf(service: UpstreamService, request: CallRequest): number;
  endpointOf(load: EndpointLoad): BalancedEndpoint | undefined;
  pickWithPort(
    choice: EndpointBalancer,
    key: number,
    tried: readonly EndpointLoad[],
  ): BalancedEndpoint | undefined;
}

export class RoutedCall implements CallRoute {
  /** Set while the call goes to another region. */
  foreign: ForeignChoice<UpstreamService> | undefined;
  readonly #decide: () => RequestRouting<InProcessRequest>;
  #isUndecided: boolean;
  #routing: RequestRouting<InProcessRequest>;
  readonly #called: RoutedCallContext;
  readonly #request: CallRequest;

  constructor(
    decide: () => RequestRouting<InProcessRequest>,
    called: RoutedCallContext,
    request: CallRequest,
  ) {
    this.#request = request;
    this.#decide = decide;
    this.#routing = decide();
    this.#isUndecided = this.#routing.service === undefined;
    this.#called = called;
  }

  get decision(): RoutingDecision {
    return this.#routing.decision;
  }

  get isWaiting(): boolean {
    if (this.#isUndecided && this.#routing.service !== undefined) {
      // Route again, because the newly known service may have its own rules.
      this.#routing = this.#decide();
      this.#isUndecided = this.#routing.service === undefined;
    }
    return this.#isUndecided;
  }

  get isHolding(): boolean {
    const { service, decision } = this.#routing;
    if (service === undefined) return false;
    return service.awaitsReplacement(
      decision.backend.subset,
      (one) => service.targetOf(one, "grpc") !== undefined,
    );
  }

  pick(unreachable: readonly ChannelEndpoint[], mayLeave: boolean): ChannelEndpoint | undefined {
    const { clock, random } = this.#called;
    const nowMs = clock.nowMs();
    const tried = unreachable.map((endpoint) => (endpoint as BalancedEndpoint).load);
    let { service } = this.#routing;
    if (service === undefined) return undefined;
    if (mayLeave) service = this.#routing.rerouteForRetry(service, tried, nowMs);
    const choice = service.choiceOf(this.decision.backend.subset);
    const key = this.#called.hashOf(service, this.#request);
    const load = service.pick(nowMs, random, key, tried, choice);
    return load && (this.#called.endpointOf(load) ?? this.#called.pickWithPort(choice, key, tried));
  }

  /** Returns the local service of the call, after leaving a backend that has no endpoint besides `down`. */
  serviceWithout(down: readonly EndpointLoad[], nowMs: number): UpstreamService | undefined {
    const { service } = this.#routing;
    return service && this.#routing.rerouteForRetry(service, down, nowMs);
  }

  whyEmpty(): string {
    const { service, decision } = this.#routing;
    if (service !== undefined) return explainUnroutable(service, decision);
    return `no control plane has said yet which endpoints ${decision.backend.service} has`;
  }

  drawFault(): ReturnType<CallRoute["drawFault"]> {
    const { fault, attemptTimeoutMs = Number.POSITIVE_INFINITY } = this.decision.handling;
    return fault && drawFault(fault, attemptTimeoutMs, this.#called.random);
  }

  reported(endpoint: ChannelEndpoint, report: LoadReport): void {
    (endpoint as BalancedEndpoint).reported(report, (this.foreign ?? this.decision.backend).subset);
  }

  end(
    endpoint: ChannelEndpoint,
    outcome: AttemptOutcome,
    beganAtMs: number,
    respondedAtMs = this.#called.clock.nowMs(),
  ): void {
    const { subset } = this.foreign ?? this.decision.backend;
    const { service } = this.#routing;
    if (outcome === "failure" && service && !this.foreign)
      this.#routing.offerFallback(service, respondedAtMs);
    (endpoint as BalancedEndpoint).end(outcome, beganAtMs, respondedAtMs, subset);
    this.#routing.count(outcome, respondedAtMs - beganAtMs, this.foreign !== undefined);
  }

  injected(outcome: AttemptOutcome, delayMs: number): void {
    this.#routing.count(outcome, delayMs);
  }
}
