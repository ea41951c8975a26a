import {
  FIRST_TRIAL_MS,
  LONGEST_EJECTION_MS,
  MOMENT_MS,
} from "../../../balancing/core/ejection-time.ts";
import {
  AT_ONCE,
  type EndpointHealth,
  needsTrial,
} from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { MAX_EXAMINED } from "../../../balancing/core/outlier-evidence.ts";
import { mix32 } from "../../../shared/core/hash.ts";
import type { Evidence } from "./evidence.ts";
import { isRepeatable, type OutboundRequest } from "./request-kind.ts";

/** A trial may fail, so this many other requests come between two scheduled trials. */
export const REQUESTS_PER_TRIAL = 100;

/** This many suffice after the longest backoff. Without any, every request of a rare caller would be a trial. */
const REQUESTS_PER_LATE_TRIAL = 4;

/** An ejected endpoint gets one in this many of its usual turns, and one trial in this many gets all of its time. */
const TURNS_PER_CHANCE = 8;

export type TrialTimes = Pick<EndpointHealth, "triedAtMs" | "untilMs">;

interface TrialQuery {
  readonly request: OutboundRequest;
  /** The endpoint that the policy has picked; `undefined` if the request would go to another backend or group. */
  readonly picked?: EndpointLoad;
  /** Under a hashing policy, the endpoint to which the request's key belongs. */
  readonly owner?: EndpointLoad | undefined;
  readonly nowMs: number;
}

/** Limits the requests that test a failing place. The first trial does not wait for other requests. */
export class TrialSchedule {
  requests = REQUESTS_PER_TRIAL;
  readAtMs = Number.NEGATIVE_INFINITY;

  isDue(times: TrialTimes, nowMs: number, late = REQUESTS_PER_LATE_TRIAL): boolean {
    const { triedAtMs, untilMs } = times;
    if (untilMs === undefined || untilMs === AT_ONCE) return untilMs === AT_ONCE;
    if (nowMs - triedAtMs >= LONGEST_EJECTION_MS && this.requests >= late) return true;
    return nowMs >= untilMs && this.requests >= REQUESTS_PER_TRIAL;
  }

  /** Whether a read may be a trial. An error then costs little, because the read is repeated elsewhere. */
  isReadDue(sinceMs: number, nowMs: number): boolean {
    return nowMs - Math.max(this.readAtMs, sinceMs) >= MOMENT_MS;
  }
}

/** Decides which requests of one service still go to an ejected endpoint. */
export class Trials extends TrialSchedule {
  readonly #evidence: Evidence;

  constructor(evidence: Evidence) {
    super();
    this.#evidence = evidence;
  }

  /** Returns the ejected endpoint that this request should test, if any. Changes nothing, so routing can ask in advance. */
  pick(
    { ejected, servingCount }: { ejected: readonly EndpointLoad[]; servingCount: number },
    { request, picked, owner, nowMs }: TrialQuery,
  ): EndpointLoad | undefined {
    if (owner !== undefined && this.admits(owner, request, nowMs)) return owner;
    const used = picked && !picked.ejection ? picked.endpoint.priority : Number.POSITIVE_INFINITY;
    const turns = TURNS_PER_CHANCE * (1 + servingCount / ejected.length);
    // The start varies with the time, so that all endpoints get their turn, and two calls for one request agree.
    const start = mix32(Math.floor(nowMs)) >>> 0;
    for (let i = 0; i < Math.min(ejected.length, MAX_EXAMINED); i++) {
      const load = ejected[(start + i) % ejected.length] as EndpointLoad;
      const { priority } = load.endpoint;
      if (priority < used && this.admits(load, request, nowMs)) return load;
      // A trial must not take a hashed request away from an endpoint of the same priority.
      if (priority === used && !owner && this.#isTurnOf(load, turns, nowMs)) return load;
    }
    return undefined;
  }

  /** For a request that would otherwise go to a backup, or lose its affinity. */
  admits(load: EndpointLoad, request: OutboundRequest, nowMs: number): boolean {
    const { health } = load;
    if (!needsTrial(health)) return load.isUnreachable && this.isRejectedByBackup(request, nowMs);
    const isRepeated = this.#evidence.service.settings.retryAttempts > 0 && isRepeatable(request);
    return (
      this.#isScheduled(health, nowMs) ||
      (isRepeated && health.cause === "errors" && this.isReadDue(health.sinceMs, nowMs)) ||
      !this.#evidence.covers(load, request) ||
      this.isRejectedByBackup(request, nowMs)
    );
  }

  /** Whether a trial loses nothing. */
  isRejectedByBackup(request: OutboundRequest, nowMs: number): boolean {
    return !this.#evidence.operations.find(request).atBackup.mayBeAsked(nowMs);
  }

  /**
   * Returns how long a trial that can be repeated waits for a silent endpoint: half of the time that clients have been seen to
   * wait. Some trials get all of their time, so that an instance that has become slower can return too.
   */
  timeoutMs(load: EndpointLoad, leftMs: number): number {
    if ((load.health.trials + 1) % TURNS_PER_CHANCE === 0) return leftMs;
    return Math.min(leftMs, this.#evidence.runs.get(load)?.longestWaitMs || leftMs) / 2;
  }

  /** Counts an attempt at an ejected endpoint. @returns whether it is a scheduled trial */
  began(load: EndpointLoad, request: OutboundRequest, nowMs: number): boolean {
    const isScheduled = this.#isScheduled(load.health, nowMs);
    if (isScheduled) this.requests = 0;
    if (isRepeatable(request)) this.readAtMs = nowMs;
    this.#evidence.operations.find(request).atBackup.isPrimaryOwed = false;
    // A hung endpoint takes a long time to fail this request, and similar requests must not follow it meanwhile.
    if (load.health.cause === "silence") this.#evidence.include(load, request);
    return isScheduled;
  }

  #isTurnOf(load: EndpointLoad, turns: number, nowMs: number): boolean {
    const { health, inFlight, answeredInFlight } = load;
    // A request that is still open shows the end of a hang without risking another one.
    const isWatched = health.cause === "silence" && inFlight > answeredInFlight;
    return needsTrial(health) && this.isDue(health, nowMs, isWatched ? REQUESTS_PER_TRIAL : turns);
  }

  /** A request that would go to a worse place does not wait for the backoff. */
  #isScheduled({ untilMs, triedAtMs }: EndpointHealth, nowMs: number): boolean {
    const soonMs = untilMs && Math.min(untilMs, triedAtMs + FIRST_TRIAL_MS);
    return this.isDue({ triedAtMs, untilMs: soonMs }, nowMs);
  }
}
