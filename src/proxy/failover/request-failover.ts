import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import type { TrafficKind } from "../../routing/core/port-choice.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { FailoverQuery, ForeignChoice } from "./service-failover.ts";

/** How much a request spends on unreachable local instances before it skips the remaining ones. */
const LOCAL_BUDGET = { attempts: 50, maxMs: 2_000, shareOfTimeout: 0.25 };

/** The failover state of one request to a service that is imported or may fail over. */
export class RequestFailover implements FailoverQuery<UpstreamService> {
  readonly traffic: TrafficKind;
  readonly targetOf: FailoverQuery<UpstreamService>["targetOf"];
  unreached: readonly EndpointLoad[] = [];
  readonly draw: number;
  isOverdue = false;
  readonly #overdueAtMs: number;
  #unreachedCount = 0;

  constructor(
    {
      traffic,
      draw,
      targetOf,
    }: Pick<FailoverQuery<UpstreamService>, "traffic" | "draw" | "targetOf">,
    nowMs: number,
    deadlineAtMs: number,
  ) {
    this.traffic = traffic;
    this.draw = draw;
    this.targetOf = targetOf;
    const { maxMs, shareOfTimeout } = LOCAL_BUDGET;
    this.#overdueAtMs = nowMs + Math.min(maxMs, (deadlineAtMs - nowMs) * shareOfTimeout);
  }

  countUnreached(nowMs: number): void {
    const count = ++this.#unreachedCount;
    if (count >= LOCAL_BUDGET.attempts || (count > 1 && nowMs >= this.#overdueAtMs))
      this.skipLocal();
  }

  /** Makes the request prefer another region to the local instances that it has not tried. */
  skipLocal(): void {
    this.isOverdue = true;
  }

  /** Chooses the region of the next attempt. @returns `undefined` for the local region */
  choose(
    service: UpstreamService,
    decision: RoutingDecision | undefined,
    unreached: readonly EndpointLoad[],
  ): ForeignChoice<UpstreamService> | undefined {
    this.unreached = unreached;
    return service.failover?.choose(this, decision);
  }

  /** Whether another attempt would find an endpoint, in any region, that the request may still reach. */
  canRetry(
    service: UpstreamService,
    decision: RoutingDecision | undefined,
    unreached: readonly EndpointLoad[],
  ): boolean {
    const { candidates } = service.choiceOf(decision?.backend.subset);
    return (
      candidates.some((load) => !load.isUnreachable && !unreached.includes(load)) ||
      service.failover?.isAwaitingTarget === true ||
      this.choose(service, decision, unreached) !== undefined
    );
  }
}
