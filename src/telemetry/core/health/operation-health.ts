import { OTHER_OPERATION } from "../../../shared/core/operation.ts";
import {
  formatRequestResult,
  type RequestOutcome,
  wasHandledByService,
} from "../../../shared/core/request-outcome.ts";
import { countSlowerThan, halfBucketOf } from "../latency-histogram.ts";
import { MAX_OPERATIONS } from "../operation-names.ts";
import { ALARM_WINDOW_MS } from "../stats-windows.ts";
import type { RequestCount } from "../traffic-report.ts";
import { admitRow, type RowLimits } from "./evidence-rows.ts";
import { FailureEvidence, type Incident } from "./failure-evidence.ts";
import { type CauseCount, type FailureCause, MainCauseTracker } from "./main-cause.ts";
import { MAX_EVENT_PAUSE_MS, RecurringEvent } from "./recurring-event.ts";

export type OperationSymptom = "failed" | "refused" | "abandoned";

export const SYMPTOM_OF_OUTCOME: { readonly [Outcome in RequestOutcome]?: OperationSymptom } = {
  server_error: "failed",
  no_response: "failed",
  refused: "refused",
  abandoned: "abandoned",
};

const LIMITS: RowLimits = { anyRows: MAX_OPERATIONS, maxRows: MAX_OPERATIONS + 32 };

/** A request is delayed if it exceeds the usual latency by both amounts. One lost TCP packet costs 200 ms. */
const DELAY = { factor: 3, extraMs: 150 };
const QUICK_BUCKETS = halfBucketOf(DELAY.extraMs);

/** An operation has a usual latency after `min` requests. It is the mean of about `max` reports. */
const SAMPLES = { min: 3, max: 50 };

/** Delays that last for about this long become the usual latency. */
const RELEARN_MS = 1_800_000;

/** An operation's share of the traffic is the mean of about the last 50 reports that contain the operation. */
const SHARE_DECAY = 0.98;

export interface OperationIncident extends Incident, FailureCause {
  /** The share of the whole service's requests that the operation's failures make up. */
  readonly serviceShare?: number | undefined;
  readonly usualPauseMs?: number | undefined;
}

class OperationFailures {
  readonly evidence = new FailureEvidence();
  readonly causes = new MainCauseTracker();
  readonly series = new RecurringEvent();
  unjudged: CauseCount[] = [];
}

class Operation {
  usedAtMs = 0;
  /** The requests of the report that is being recorded. */
  unjudged = 0;
  /** About the number of requests in the last two minutes. */
  recent = 0;
  /** The operation's latest requests, and the service's requests in the same time. They do not fade between rare calls. */
  readonly traffic = { own: 0, all: 0 };
  /** The service's request count when `traffic` was last updated. */
  countedUpTo: number | undefined;
  usualMs = 0;
  samples = 0;
  failures: Map<OperationSymptom, OperationFailures> | undefined;
}

/** Judges each operation of a service by its own requests, and knows how long they usually take. */
export class OperationHealth {
  readonly #operations = new Map<string, Operation>();
  readonly #toleratedShare: (symptom: OperationSymptom) => number;
  #requestCount = 0;

  constructor(toleratedShare: (symptom: OperationSymptom) => number) {
    this.#toleratedShare = toleratedShare;
  }

  /** @param rows the rows of one report */
  record(rows: readonly RequestCount[], nowMs: number): void {
    const called: Operation[] = [];
    const countBefore = this.#requestCount;
    for (const row of rows) {
      this.#requestCount += row.count;
      // The paths of a vulnerability scan must not fill the table.
      const operation =
        row.outcome === "client_error"
          ? this.#operations.get(row.operation)
          : this.#admit(row.operation, !wasHandledByService(row.outcome));
      if (operation === undefined) continue;
      if (operation.unjudged === 0) called.push(operation);
      operation.unjudged += row.count;
      if (row.outcome === "success") learnLatency(operation, row, nowMs);
      else this.#noteFailure(operation, row, nowMs);
    }
    for (const operation of called) {
      const { traffic, unjudged, countedUpTo = countBefore } = operation;
      traffic.own = traffic.own * SHARE_DECAY + unjudged;
      traffic.all = traffic.all * SHARE_DECAY + this.#requestCount - countedUpTo;
      operation.countedUpTo = this.#requestCount;
      this.#judge(operation, nowMs);
    }
  }

  /** Counts the requests of a row that took much longer than their operation usually does. */
  countDelayed(row: RequestCount): number {
    if (row.latency.length <= QUICK_BUCKETS) return 0;
    const operation = this.#operations.get(row.operation);
    if (operation === undefined || operation.samples < SAMPLES.min) return 0;
    return Math.min(row.count, countSlowerThan(row, delayedAboveMs(operation)));
  }

  /** Returns the incident of each operation. The newest comes first, so that an old incident hides no new one. */
  incidents(symptom: OperationSymptom, nowMs: number): OperationIncident[] {
    const incidents: OperationIncident[] = [];
    for (const operation of this.#operations.values()) {
      const record = operation.failures?.get(symptom);
      if (record === undefined) continue;
      const incident = record.evidence.incident(this.#toleratedShare(symptom), nowMs);
      if (incident === undefined) continue;
      // An operation that is no longer called gets no successes that could prove its recovery.
      if (!record.series.isOngoing(ALARM_WINDOW_MS, nowMs)) record.evidence.end();
      else {
        const { usualPauseMs } = record.series.series(nowMs);
        const serviceShare = (incident.failures / incident.total) * this.#trafficShare(operation);
        incidents.push({ ...incident, ...record.causes.main, usualPauseMs, serviceShare });
      }
    }
    const ageOf = (one: Incident): number => Math.round(one.durationMs + one.sinceLastFailureMs);
    return incidents.sort((a, b) => ageOf(a) - ageOf(b));
  }

  #trafficShare({ traffic, countedUpTo = this.#requestCount }: Operation): number {
    return traffic.own / Math.max(1, traffic.all + this.#requestCount - countedUpTo);
  }

  /** See `FailureEvidence.adopt`. */
  adopt(symptom: OperationSymptom, incident: OperationIncident, nowMs: number): void {
    const operation = this.#admit(incident.operation, true);
    if (operation === undefined) return;
    operation.usedAtMs ||= nowMs;
    const { evidence, causes, series } = this.#failuresOf(operation, symptom, nowMs);
    if (!evidence.adopt(incident, nowMs)) return;
    const { failures: count, sinceLastFailureMs: sinceLastMs, usualPauseMs = 0 } = incident;
    if (operation.countedUpTo === undefined && incident.serviceShare) {
      // The adopted share weighs as much as one request, so that this replica's own counts soon replace it.
      operation.traffic.own = 1;
      operation.traffic.all = count / incident.total / incident.serviceShare;
      operation.countedUpTo = this.#requestCount;
    }
    causes.add([{ ...incident, count: 1 }]);
    series.adopt({ count, sinceLastMs, usualPauseMs }, nowMs);
  }

  /** Discards the failures of all operations, because an incident of the whole service includes them. */
  discard(symptom: OperationSymptom): void {
    for (const { failures } of this.#operations.values()) failures?.delete(symptom);
  }

  forgetIdle(nowMs: number): void {
    for (const [name, { usedAtMs }] of this.#operations)
      if (nowMs - usedAtMs > MAX_EVENT_PAUSE_MS) this.#operations.delete(name);
  }

  #admit(name: string, isBad: boolean): Operation | undefined {
    return admitRow(this.#operations, name, isBad, LIMITS, newOperation);
  }

  #noteFailure(operation: Operation, row: RequestCount, nowMs: number): void {
    const symptom = SYMPTOM_OF_OUTCOME[row.outcome];
    if (symptom === undefined || row.operation === "" || row.operation === OTHER_OPERATION) return;
    // A Route that refuses a path which was never served, such as a retired or guarded one, does what it is meant to do.
    if (symptom === "refused" && row.cause.startsWith("rule:") && operation.samples === 0) return;
    this.#failuresOf(operation, symptom, nowMs).unjudged.push({
      operation: row.operation,
      cause: row.cause && formatRequestResult(row),
      count: row.count,
    });
  }

  #failuresOf(operation: Operation, symptom: OperationSymptom, nowMs: number): OperationFailures {
    operation.failures ??= new Map();
    return operation.failures.getOrInsertComputed(symptom, () => {
      const record = new OperationFailures();
      // The earlier requests keep a brief fault of a busy operation from counting as an incident.
      const earlier = { failures: 0, total: recentRequests(operation, nowMs) };
      record.evidence.add(earlier, this.#toleratedShare(symptom), nowMs);
      return record;
    });
  }

  #judge(operation: Operation, nowMs: number): void {
    const total = operation.unjudged;
    operation.unjudged = 0;
    operation.recent = recentRequests(operation, nowMs) + total;
    operation.usedAtMs = nowMs;
    if (operation.failures === undefined) return;
    for (const [symptom, record] of operation.failures) {
      const failures = record.unjudged.reduce((sum, { count }) => sum + count, 0);
      record.evidence.add({ failures, total }, this.#toleratedShare(symptom), nowMs);
      if (failures === 0) continue;
      record.series.add(failures, nowMs);
      record.causes.add(record.unjudged);
      record.unjudged = [];
    }
  }
}

function newOperation(): Operation {
  return new Operation();
}

function recentRequests({ recent, usedAtMs }: Operation, nowMs: number): number {
  return recent * Math.max(0, 1 - Math.max(0, nowMs - usedAtMs) / ALARM_WINDOW_MS);
}

function delayedAboveMs({ usualMs }: Operation): number {
  return Math.max(usualMs * DELAY.factor, usualMs + DELAY.extraMs);
}

function learnLatency(operation: Operation, row: RequestCount, nowMs: number): void {
  const meanMs = row.latencySumMs / Math.max(1, row.count);
  // Delays within a row raise its mean by less than the limit, and must not become usual within seconds either.
  const halfwayMs = (operation.usualMs + delayedAboveMs(operation)) / 2;
  const isUnusual = operation.samples >= SAMPLES.min && meanMs > halfwayMs;
  if (!isUnusual) operation.samples = Math.min(SAMPLES.max, operation.samples + 1);
  const share = isUnusual
    ? Math.min(1 / SAMPLES.max, Math.max(0, nowMs - operation.usedAtMs) / RELEARN_MS)
    : 1 / operation.samples;
  operation.usualMs += (meanMs - operation.usualMs) * share;
}
