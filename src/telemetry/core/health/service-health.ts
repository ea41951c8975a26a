import { OTHER_OPERATION } from "../../../shared/core/operation.ts";
import { formatRequestResult, type RequestOutcome } from "../../../shared/core/request-outcome.ts";
import { closedCount, NO_CONNECTIONS, sumOfConnections } from "../connection-counts.ts";
import { countSlowerThan } from "../latency-histogram.ts";
import { totalResultCount } from "../request-stats.ts";
import { ALARM_WINDOW_MS } from "../stats-windows.ts";
import type { OutboundTraffic, RequestCount } from "../traffic-report.ts";
import { FailureEvidence, type Incident } from "./failure-evidence.ts";
import { type CauseCount, type FailureCause, MainCauseTracker } from "./main-cause.ts";
import { type EventSeries, RecurringEvent } from "./recurring-event.ts";

export const TRAFFIC_SYMPTOMS = ["failed", "refused", "abandoned", "slow", "broken"] as const;

/** What can be wrong with a service's traffic. `broken` refers to connections, and the others refer to requests. */
export type TrafficSymptom = (typeof TRAFFIC_SYMPTOMS)[number];

/** The tolerated percentage of each symptom. For `slow`, the value is the tolerated 99th percentile in milliseconds. */
export type TrafficThresholds = Readonly<Record<TrafficSymptom, number>>;

export interface TrafficIncident extends Incident, FailureCause {
  /** For the symptom `broken`, the usual pause between broken connections, which decides when the incident ends. */
  readonly usualPauseMs?: number | undefined;
}

export type TrafficIncidents = Readonly<Partial<Record<TrafficSymptom, TrafficIncident>>>;

/** The share of requests that is slower than the 99th percentile. */
const TOLERATED_SLOW_SHARE = 0.01;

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
  #thresholds: TrafficThresholds;
  readonly #records = new Map<TrafficSymptom, SymptomRecord>();
  readonly #failures = new RecurringEvent();
  readonly #brokenConnections = new RecurringEvent();
  #requestAtMs = Number.NEGATIVE_INFINITY;
  #openConnectionAtMs = Number.NEGATIVE_INFINITY;

  constructor(thresholds: TrafficThresholds) {
    this.#thresholds = thresholds;
  }

  setThresholds(thresholds: TrafficThresholds): void {
    // Requests that exceeded the old latency threshold may be within a higher threshold.
    if (thresholds.slow > this.#thresholds.slow) this.#records.get("slow")?.evidence.end();
    this.#thresholds = thresholds;
  }

  /** @param traffic the report of one second */
  record({ requests, endpoints }: OutboundTraffic, nowMs: number): void {
    if (requests.length > 0) this.#addRequests(requests, nowMs);
    let sum = NO_CONNECTIONS;
    for (const { connections } of endpoints)
      if (connections !== undefined) sum = sumOfConnections(sum, connections);
    if (sum === NO_CONNECTIONS) return;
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
    return incidents;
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
    const { evidence, causes } = this.#recordOf(symptom);
    if (!evidence.adopt(incident, nowMs)) return;
    causes.add([{ ...incident, count: 1 }]);
    const { failures: count, sinceLastFailureMs: sinceLastMs, usualPauseMs = 0 } = incident;
    if (symptom === "broken")
      this.#brokenConnections.adopt({ count, sinceLastMs, usualPauseMs }, nowMs);
  }

  #addRequests(rows: readonly RequestCount[], nowMs: number): void {
    this.#requestAtMs = nowMs;
    const total = totalResultCount(rows);
    const failed = causesOf(rows, ["server_error", "no_response"]);
    this.#failures.add(this.#add("failed", failed, total, nowMs), nowMs);
    this.#add("refused", causesOf(rows, ["refused"]), total, nowMs);
    this.#add("abandoned", causesOf(rows, ["abandoned"]), total, nowMs);
    const successes = rows.filter(({ outcome }) => outcome === "success");
    const slow = successes.map((row) => ({
      operation: operationOf(row),
      cause: "",
      count: Math.min(row.count, countSlowerThan(row, this.#thresholds.slow)),
    }));
    this.#add("slow", slow, totalResultCount(successes), nowMs);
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

function causesOf(
  rows: readonly RequestCount[],
  outcomes: readonly RequestOutcome[],
): CauseCount[] {
  return rows
    .filter(({ outcome }) => outcomes.includes(outcome))
    .map((row) => ({
      operation: operationOf(row),
      cause: row.cause && formatRequestResult(row),
      count: row.count,
    }));
}

function operationOf({ operation }: RequestCount): string {
  return operation === OTHER_OPERATION ? "" : operation;
}
