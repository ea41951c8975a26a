import { OTHER_OPERATION } from "../../../shared/core/operation.ts";
import { formatRequestResult } from "../../../shared/core/request-outcome.ts";
import {
  type ConnectionCounts,
  closedCount,
  NO_CONNECTIONS,
  sumOfConnections,
} from "../connection-counts.ts";
import { countSlowerThan, halfBucketOf } from "../latency-histogram.ts";
import { ALARM_WINDOW_MS } from "../stats-windows.ts";
import type { OutboundTraffic, RequestCount } from "../traffic-report.ts";
import { FailureEvidence, type Incident } from "./failure-evidence.ts";
import { type CauseCount, type FailureCause, MainCauseTracker } from "./main-cause.ts";
import { OperationHealth, type OperationSymptom, SYMPTOM_OF_OUTCOME } from "./operation-health.ts";
import { type EventSeries, RecurringEvent } from "./recurring-event.ts";
import { TrafficBreakdown } from "./traffic-breakdown.ts";

export const TRAFFIC_SYMPTOMS = ["failed", "refused", "abandoned", "slow", "broken"] as const;

/** What can be wrong with a service's traffic. `broken` refers to connections, and the others refer to requests. */
export type TrafficSymptom = (typeof TRAFFIC_SYMPTOMS)[number];

/** The tolerated percentage of each symptom. For `slow`, the value is the tolerated 99th percentile in milliseconds. */
export type TrafficThresholds = Readonly<Record<TrafficSymptom, number>>;

export interface TrafficIncident extends Incident, FailureCause {
  /** For broken connections and for one operation, the usual pause between failures, which decides when the incident ends. */
  readonly usualPauseMs?: number | undefined;
  /** Whether the counts cover only `operation`, because the service's total is within its threshold. */
  readonly isOfOperation?: boolean | undefined;
  /** For one operation, the share of the whole service's requests that its failures make up. */
  readonly serviceShare?: number | undefined;
  /** The incidents of other operations, which began earlier. */
  readonly earlier?: readonly TrafficIncident[] | undefined;
}

export type TrafficIncidents = Readonly<Partial<Record<TrafficSymptom, TrafficIncident>>>;

/** The share of requests that is slower than the 99th percentile. */
const TOLERATED_SLOW_SHARE = 0.01;

/** Callers routinely abandon a part of an operation's long polls, so only a majority counts. */
const TOLERATED_OPERATION_SHARE: Readonly<Record<OperationSymptom, number>> = {
  failed: 0,
  refused: 0,
  abandoned: 0.5,
};

const OPERATION_SYMPTOMS = ["failed", "refused", "abandoned"] as const;

/** How long reset connections are reported. It is shorter than the alarm's delay, so one restart raises no alarm. */
const RESET_REPORTED_MS = 30_000;

/** Open connections are reported every second. With this weight, each counts as one success in two minutes. */
const OPEN_CONNECTION_WEIGHT = 1_000 / ALARM_WINDOW_MS;

/** Callers report within this time of each other. */
const REPORT_SPREAD_MS = 5_000;

interface SymptomRecord {
  readonly evidence: FailureEvidence;
  causes: MainCauseTracker;
}

/** Judges the traffic of one service. Alarms, `weir check`, the dashboard and Prometheus alerts all show its result. */
export class ServiceHealth {
  usedAtMs = 0;
  readonly #operations = new OperationHealth((symptom) =>
    Math.max(TOLERATED_OPERATION_SHARE[symptom], this.#tolerated(symptom)),
  );
  readonly countDelayed = (row: RequestCount): number => this.#operations.countDelayed(row);
  readonly countSlow = (row: RequestCount): number =>
    row.latency.length <= this.#quickBuckets
      ? 0
      : Math.min(row.count, countSlowerThan(row, this.#thresholds.slow));
  readonly breakdown = new TrafficBreakdown(this);
  /** A histogram of at most this length has no slow request. */
  #quickBuckets = 0;
  #thresholds: TrafficThresholds;
  readonly #records = new Map<TrafficSymptom, SymptomRecord>();
  readonly #failures = new RecurringEvent();
  readonly #brokenConnections = new RecurringEvent();
  #requestAtMs = Number.NEGATIVE_INFINITY;
  #openConnectionAtMs = Number.NEGATIVE_INFINITY;

  constructor(thresholds: TrafficThresholds) {
    this.#thresholds = thresholds;
    this.setThresholds(thresholds);
  }

  setThresholds(thresholds: TrafficThresholds): void {
    // Requests that exceeded the old latency threshold may be within a higher threshold.
    if (thresholds.slow > this.#thresholds.slow) this.#records.get("slow")?.evidence.end();
    this.#thresholds = thresholds;
    this.#quickBuckets = halfBucketOf(thresholds.slow) - 1;
  }

  /** @returns the instances that had bad attempts */
  record(traffic: OutboundTraffic, nowMs: number): readonly string[] {
    const { requests, endpoints } = traffic;
    let sum = NO_CONNECTIONS;
    for (const { connections } of endpoints)
      if (connections !== undefined) sum = sumOfConnections(sum, connections);
    const connections = sum === NO_CONNECTIONS ? undefined : sum;
    const suspects = this.breakdown.record(traffic, connections, nowMs);
    if (requests.length > 0) this.#addRequests(requests, nowMs);
    if (connections !== undefined) this.#addConnections(connections, nowMs);
    return suspects;
  }

  #addConnections(sum: ConnectionCounts, nowMs: number): void {
    if (sum.open > 0) this.#openConnectionAtMs = nowMs;
    const broken = (["dropped", "reset"] as const).map((cause) => ({
      operation: "",
      cause,
      count: sum.closed[cause],
    }));
    const total = closedCount(sum) + sum.open * OPEN_CONNECTION_WEIGHT;
    this.#brokenConnections.add(this.#add("broken", broken, total, nowMs), nowMs);
  }

  incidents(nowMs: number): TrafficIncidents {
    this.#endStoppedBreaks(nowMs);
    const incidents: Partial<Record<TrafficSymptom, TrafficIncident>> = {};
    for (const [symptom, { evidence, causes }] of this.#records) {
      const incident = evidence.incident(this.#tolerated(symptom), nowMs);
      if (incident !== undefined) incidents[symptom] = { ...incident, ...causes.main };
    }
    const { usualPauseMs } = this.#brokenConnections.series(nowMs);
    incidents.broken &&= { ...incidents.broken, usualPauseMs };
    for (const symptom of OPERATION_SYMPTOMS) {
      if (incidents[symptom] !== undefined) this.#operations.discard(symptom);
      const [newest, ...earlier] = this.#operations
        .incidents(symptom, nowMs)
        .map((incident) => ({ ...incident, isOfOperation: true }));
      if (newest !== undefined) incidents[symptom] = { ...newest, earlier };
    }
    return incidents;
  }

  forgetIdle(nowMs: number): void {
    this.#operations.forgetIdle(nowMs);
    this.breakdown.forgetIdle(nowMs);
  }

  /** Whether the latest requests failed, and callers have not stopped calling. */
  hasFailingCallers(nowMs: number): boolean {
    const hasSucceededSince = this.#requestAtMs - this.#failures.lastAtMs > REPORT_SPREAD_MS;
    return !hasSucceededSince && this.#failures.isOngoing(ALARM_WINDOW_MS, nowMs);
  }

  failedCalls(nowMs: number): EventSeries {
    return this.#failures.series(nowMs);
  }

  adoptFailedCalls(series: EventSeries, nowMs: number): void {
    if (!this.hasFailingCallers(nowMs)) this.#failures.adopt(series, nowMs);
  }

  /** See `FailureEvidence.adopt`. */
  adopt(symptom: TrafficSymptom, incident: TrafficIncident, nowMs: number): void {
    if (incident.isOfOperation) {
      const known = OPERATION_SYMPTOMS.find((one) => one === symptom);
      if (known !== undefined) this.#operations.adopt(known, incident, nowMs);
      return;
    }
    const { evidence, causes } = this.#recordOf(symptom);
    if (!evidence.adopt(incident, nowMs)) return;
    causes.add([{ ...incident, count: 1 }]);
    const { failures: count, sinceLastFailureMs: sinceLastMs, usualPauseMs = 0 } = incident;
    if (symptom === "broken")
      this.#brokenConnections.adopt({ count, sinceLastMs, usualPauseMs }, nowMs);
  }

  #addRequests(rows: readonly RequestCount[], nowMs: number): void {
    this.#requestAtMs = nowMs;
    this.#operations.record(rows, nowMs);
    const bad: Record<OperationSymptom | "slow", CauseCount[]> = {
      failed: [],
      refused: [],
      abandoned: [],
      slow: [],
    };
    let [total, successes] = [0, 0];
    for (const row of rows) {
      total += row.count;
      const symptom = SYMPTOM_OF_OUTCOME[row.outcome];
      if (symptom !== undefined) bad[symptom].push(causeOf(row, row.count));
      if (row.outcome !== "success") continue;
      successes += row.count;
      const slowCount = this.countSlow(row);
      if (slowCount > 0) bad.slow.push(causeOf(row, slowCount));
    }
    this.#failures.add(this.#add("failed", bad.failed, total, nowMs), nowMs);
    this.#add("refused", bad.refused, total, nowMs);
    this.#add("abandoned", bad.abandoned, total, nowMs);
    this.#add("slow", bad.slow, successes, nowMs);
  }

  /** @returns the number of failures */
  #add(symptom: TrafficSymptom, causes: CauseCount[], total: number, nowMs: number): number {
    const record = this.#recordOf(symptom);
    const failures = causes.reduce((sum, { count }) => sum + count, 0);
    if (failures > 0) {
      if (!record.evidence.hasFailures) record.causes = new MainCauseTracker();
      record.causes.add(causes.filter(({ count }) => count > 0));
    }
    record.evidence.add({ failures, total }, this.#tolerated(symptom), nowMs);
    return failures;
  }

  /** Connection pools rarely close a connection, so they produce few successes that could prove a recovery. */
  #endStoppedBreaks(nowMs: number): void {
    const record = this.#records.get("broken");
    if (record?.evidence.incident(this.#tolerated("broken"), nowMs) === undefined) return;
    if (this.#brokenConnections.isOngoing(RESET_REPORTED_MS, nowMs)) return;
    const isConnected = nowMs - this.#openConnectionAtMs <= REPORT_SPREAD_MS;
    if (isConnected || record.causes.main.cause === "reset") record.evidence.end();
  }

  #tolerated(symptom: TrafficSymptom): number {
    return symptom === "slow" ? TOLERATED_SLOW_SHARE : this.#thresholds[symptom] / 100;
  }

  #recordOf(symptom: TrafficSymptom): SymptomRecord {
    return this.#records.getOrInsertComputed(symptom, () => ({
      evidence: new FailureEvidence(),
      causes: new MainCauseTracker(),
    }));
  }
}

function causeOf(row: RequestCount, count: number): CauseCount {
  const operation = row.operation === OTHER_OPERATION ? "" : row.operation;
  return { operation, cause: row.cause && formatRequestResult(row), count };
}
