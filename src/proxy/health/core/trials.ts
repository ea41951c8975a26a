import type { BalancingConfig } from "../../../balancing/core/balancing.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import type { Evidence } from "./evidence.ts";
import { isRepeatable, kindOf, type OutboundRequest, operationOfRequest } from "./request-kind.ts";
import { TrialSchedule } from "./trial-schedule.ts";

/** One trial in this many waits for a silent endpoint as long as its client does. */
const FULL_TRIAL_EVERY = 8;

export interface TriedService {
  readonly endpointCount: number;
  readonly settings: BalancingConfig & { readonly retryAttempts: number };
}

/** Decides which requests of one service still go to an ejected endpoint. */
export class Trials {
  readonly schedule = new TrialSchedule();
  readonly #service: TriedService;
  readonly #evidence: Evidence;
  readonly #doubted: ReadonlySet<EndpointLoad>;

  constructor(service: TriedService, evidence: Evidence, doubted: ReadonlySet<EndpointLoad>) {
    this.#service = service;
    this.#evidence = evidence;
    this.#doubted = doubted;
  }

  /** @param isDisplaced whether the request would otherwise go to a backup, or lose its affinity */
  admits(
    load: EndpointLoad,
    request: OutboundRequest,
    isDisplaced: boolean,
    nowMs: number,
  ): boolean {
    const { schedule } = this;
    const { settings, endpointCount } = this.#service;
    if (!isEjectedForRequests(load))
      return isDisplaced && load.isUnreachable && this.isRejectedByBackup(request, nowMs);
    if (schedule.isDue(load, isDisplaced, nowMs, this.#doubted.size / endpointCount)) return true;
    if (!isDisplaced) return false;
    if (settings.retryAttempts > 0 && isRepeatable(request) && schedule.isReadDue(load, nowMs))
      return true;
    const kind = kindOf(request, settings);
    return !this.#evidence.covers(load, kind) || schedule.isRejected(kind.operation, nowMs);
  }

  isRejectedByBackup(request: OutboundRequest, nowMs: number): boolean {
    return this.schedule.isRejected(operationOfRequest(request), nowMs);
  }

  wasRejectedByBackup(request: OutboundRequest): boolean {
    return this.schedule.wasRejected(operationOfRequest(request));
  }

  /**
   * Returns how long a trial that can be repeated waits for a silent endpoint: half of the time that clients have been seen to
   * wait. Some trials get all of their time, so that an instance that has become slower can return too.
   */
  timeoutMs(load: EndpointLoad, leftMs: number): number {
    if ((load.health.trials + 1) % FULL_TRIAL_EVERY === 0) return leftMs;
    return Math.min(leftMs, this.#evidence.runOf(load)?.longestWaitMs || leftMs) / 2;
  }

  /** Counts an attempt at any endpoint. @returns whether it is a scheduled trial */
  count(load: EndpointLoad, request: OutboundRequest, nowMs: number): boolean {
    const { cause } = load.health;
    if (cause === undefined) {
      this.schedule.countRequest();
      return false;
    }
    const isScheduled = this.schedule.isDue(load, true, nowMs);
    this.schedule.trialBegan(isScheduled, isRepeatable(request), nowMs);
    // A hung endpoint takes a long time to fail this request, and similar requests must not follow it meanwhile.
    if (cause === "silence") this.#evidence.include(load, kindOf(request, this.#service.settings));
    return isScheduled;
  }
}

/** Whether the endpoint accepts connections, but is ejected because it fails requests. */
export function isEjectedForRequests({ health: { cause } }: EndpointLoad): boolean {
  return cause === "errors" || cause === "silence";
}
