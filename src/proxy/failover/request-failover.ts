import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import type { TrafficKind } from "../../routing/core/port-choice.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { FailoverQuery, ForeignChoice } from "./service-failover.ts";

/** How much a request spends on unreachable local instances before it skips the remaining ones. */
const LOCAL_BUDGET = { attempts: 50, maxMs: 2_000, shareOfTimeout: 0.25 };

/** The failover state of one request to a service that is imported or may fail over. */
export class RequestFailover implements FailoverQuery<UpstreamService> {
  readonly traffic: TrafficKind;
  readonly targetOf: FailoverQuery<UpstreamService>["targetOf"];
  readonly unreached: EndpointLoad[] = [];
  readonly draw: number;
  isOverdue = false;
  /** The local service for which the current attempt goes to another region; otherwise `undefined`. */
  origin: UpstreamService | undefined;
  readonly #overdueAtMs: number;
  #wasRefused = false;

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

  /** Records a failed attempt. @returns whether the attempt shows that its endpoint is unreachable */
  attemptFailed(
    service: UpstreamService,
    load: EndpointLoad,
    end: AttemptEndReason,
    nowMs: number,
  ): boolean {
    // An agent refuses HTTP/2 streams while its application is down. A single refusal by a local instance proves
    // nothing, because a working server also refuses streams when it replaces a connection.
    const isSuspect = this.#wasRefused || load.isUnproven || service.imported !== undefined;
    this.#wasRefused ||= end === "refused";
    const isUnreached =
      end === "connect-failed" ||
      (end === "refused" && isSuspect) ||
      (end === "pool-full" && load.isUnreachable);
    if (!isUnreached) return false;
    const count = this.unreached.push(load);
    this.isOverdue = count >= LOCAL_BUDGET.attempts || (count > 1 && nowMs >= this.#overdueAtMs);
    return true;
  }

  /** Chooses the region of the next attempt. @returns `undefined` for the local region */
  choose(
    service: UpstreamService,
    decision: RoutingDecision | undefined,
    nowMs: number,
  ): ForeignChoice<UpstreamService> | undefined {
    const foreign = service.failover?.choose(this, decision, nowMs);
    this.origin = foreign && service;
    return foreign;
  }

  /** Whether another attempt would find an endpoint, in any region, that the request may still reach. */
  canRetry(
    service: UpstreamService,
    decision: RoutingDecision | undefined,
    nowMs: number,
  ): boolean {
    const { failover } = service;
    const { candidates } = service.choiceOf(decision?.backend.subset);
    return (
      candidates.some((load) => !load.isUnreachable && !this.unreached.includes(load)) ||
      failover?.isAwaitingTarget === true ||
      failover?.choose(this, decision, nowMs) !== undefined
    );
  }
}
