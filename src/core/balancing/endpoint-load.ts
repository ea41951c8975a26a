import type { Endpoint } from "../model/endpoint.ts";
import type { LoadReport } from "./load-report.ts";
import { LogTimeMean, Mean } from "./mean.ts";

/** Later responses are not measured: they are streams that waited for their first event. */
export const LONGEST_RESPONSE_MS = 60_000;

/** Why an endpoint gets requests only when no other one can take them. */
export interface Ejection {
  /** What went wrong, for people. */
  readonly why: string;
  /** Monotonic time of the failure. */
  readonly sinceMs: number;
  /** When the endpoint gets a trial request; left out while connecting to the endpoint is tried in the background. */
  readonly untilMs?: number;
}

/**
 * An endpoint and the load that this agent measured on it. Kept per (id, registrationId) across
 * updates, so that a new process starts clean. Mutable on purpose: the request path counts here
 * without allocating. `Scorekeeper` writes what is measured, and policies read it.
 */
export class EndpointLoad {
  /** The newest content; replaced when weight, state or metadata change. */
  endpoint: Endpoint;
  /** Requests in flight: counted from the pick (before connect) until they end, exactly once. */
  inFlight = 0;
  /** Requests that it got since its last response. */
  unanswered = 0;
  /** When it last answered anything, or got a request while it had none. */
  heardAtMs = 0;
  /** When a response of the endpoint last began or ended. */
  respondedAtMs = Number.NEGATIVE_INFINITY;
  /** When a request to the endpoint last succeeded. */
  succeededAtMs = Number.NEGATIVE_INFINITY;
  /** When a request to the endpoint last failed. */
  failedAtMs = Number.NEGATIVE_INFINITY;
  /** When its application last began a response. For TCP, an accepted connection is not a response. */
  answeredAtMs = Number.NEGATIVE_INFINITY;
  /** When the agent beside the endpoint last rejected a request as overloaded. */
  shedAtMs = Number.NEGATIVE_INFINITY;
  /** Moving average of the time to the first byte, for operators. 0 is unknown. */
  ewmaMs = 0;
  /** When `ewmaMs` was last updated. */
  ewmaAtMs = 0;
  /** Logarithms of the times to the first byte. */
  readonly logTimes = new LogTimeMean();
  /** 1 for each failure or refusal, 0 for each success. */
  readonly errors = new Mean();
  /** Failures and refusals since its last success. */
  errorsInARow = 0;
  /** Factors of its weight. Both are exactly 1 unless it certainly differs from the other endpoints. */
  speed = 1;
  reliability = 1;
  /** As `speed`, from less evidence. */
  likelySpeed = 1;
  /** It fails or refuses more than the others. Such responses are quick, so having few requests earns it no more of them. */
  isFailing = false;
  /** Recent turns that it lost to less loaded endpoints, less those that it took from others. */
  owedTurns = 0;
  /** Set by a pick that gave it another endpoint's turn, and settled when the request begins. */
  takenFrom: EndpointLoad | undefined;
  /** The share of its last responses that were no failures, 0 to 1. */
  successRate = 1;
  /** Requests that failed since the last success. */
  failuresInARow = 0;
  /** What it said about itself last; `undefined` while it never did. */
  report: LoadReport | undefined;
  reportedAtMs = 0;
  /** What one request costs there by that report, where 1 is usual. */
  reportedCost = 1;
  /** Whether a pick went by that report: each informs one. */
  isReportUsed = false;
  /** Set while this agent cannot connect to it, or its requests fail. */
  ejection: Ejection | undefined;
  /** While it drains, its sessions may stay for a time that the service's policy says; `undefined` when they may not. */
  sessionDrain: { readonly isOver: boolean } | undefined;
  /** Connecting takes longer than within a data centre, so it always gets the whole connect timeout. */
  isFar = false;
  /** Its ejection time is over, and it may take one request. */
  isOnTrial = false;
  /** Its application has not answered since its last ejection, so no failback may rely on it. */
  isUnproven = false;
  /** When this agent last cut its long connections. What began before and then fails is not the endpoint's fault. */
  cutAtMs = Number.NEGATIVE_INFINITY;
  /** The same for the connections of upstreams that select this instance, which a failback spares. */
  pinnedCutAtMs = Number.NEGATIVE_INFINITY;
  /** Breaks off the running calls that no connection pool carries: those of gRPC's channels. */
  calls: Set<(why: string) => void> | undefined;

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
  }

  responded(nowMs: number): void {
    this.heardAtMs = nowMs;
    this.respondedAtMs = nowMs;
  }

  /** Whether this agent has cut an attempt. @param isPinned the attempt's upstream selects this instance */
  wasCut(beganAtMs: number, isPinned = false): boolean {
    return beganAtMs <= (isPinned ? this.pinnedCutAtMs : this.cutAtMs);
  }

  /** Whether clients with a session still get here, although it drains. */
  get keepsSessions(): boolean {
    return this.sessionDrain?.isOver === false;
  }

  /** Whether it is ejected because this agent cannot connect to it. Other ejections end with a trial request. */
  get isUnreachable(): boolean {
    return this.ejection !== undefined && this.ejection.untilMs === undefined;
  }
}
