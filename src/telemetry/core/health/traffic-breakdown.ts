import { formatRequestResult, type RequestOutcome } from "../../../shared/core/request-outcome.ts";
import type { ConnectionCounts } from "../connection-counts.ts";
import { ALARM_WINDOW_MS } from "../stats-windows.ts";
import { ALL_INSTANCES, type OutboundTraffic, type RequestCount } from "../traffic-report.ts";
import {
  type AttemptEvidence,
  type AttemptRecord,
  attemptSamples,
  EJECTION_KEPT_MS,
  isBadSample,
  newAttemptRecord,
} from "./attempt-evidence.ts";
import { admitRow, forgetRows, type RowLimits } from "./evidence-rows.ts";
import { NO_STREAK, type Streak, StreakCounter } from "./streak.ts";

/**
 * How a call can go wrong for its caller. `lost`: no response came, or the caller gave up. `rejected`: a client error.
 * `delayed`: much slower than usual. `slow`: slower than the threshold.
 * `unanswered` counts the seconds in which a caller's connections sent data and received none.
 */
const CALL_FAULTS = [
  "errors",
  "lost",
  "refused",
  "rejected",
  "delayed",
  "slow",
  "unanswered",
] as const;

export type CallFault = (typeof CALL_FAULTS)[number];

/** `example` is the operation and the result of the latest bad call. */
export type CallEvidence = Readonly<Record<CallFault, Streak & { readonly example?: string }>>;

export const NO_CALLS = Object.fromEntries(
  CALL_FAULTS.map((fault) => [fault, NO_STREAK]),
) as CallEvidence;

export interface CallerEvidence {
  /** The calling service as `NAMESPACE/SERVICE`, or all services of an agent that cannot tell which of them calls. */
  readonly sources: readonly string[];
  /** Whether the caller has used connections, whose requests Weir cannot count. */
  readonly hasConnections: boolean;
  readonly calls: CallEvidence;
}

export interface LatencyJudge {
  countDelayed(row: RequestCount): number;
  countSlow(row: RequestCount): number;
}

const FAULT_OF_OUTCOME: Readonly<Record<Exclude<RequestOutcome, "success">, CallFault>> = {
  client_error: "rejected",
  server_error: "errors",
  refused: "refused",
  abandoned: "lost",
  no_response: "lost",
};

const CALLER_LIMITS: RowLimits = { anyRows: 0, maxRows: 200 };
const INSTANCE_LIMITS: RowLimits = { anyRows: 32, maxRows: 128 };

/** A caller is remembered for this long, because the calls to a closed port appear in no report. */
const CALLER_KEPT_MS = 3_600_000;

/** Client errors, silent connections and retried attempts have this weight together. */
const MIN_TROUBLE_WEIGHT = 0.001;

const NO_SUSPECTS: readonly string[] = [];

interface BadCalls {
  count: number;
  readonly example: string;
}

class CallRecord {
  usedAtMs = 0;
  sources: readonly string[] = [];
  hasConnections = false;
  readonly #streaks = new Map<CallFault, { readonly counter: StreakCounter; example: string }>();

  addRequests(
    bad: ReadonlyMap<CallFault, BadCalls> | undefined,
    total: number,
    seconds: number,
    nowMs: number,
  ) {
    this.usedAtMs = nowMs;
    for (const [fault, { example }] of bad ?? []) this.#streakOf(fault).example = example;
    for (const [fault, { counter }] of this.#streaks)
      if (fault !== "unanswered") counter.add(bad?.get(fault)?.count ?? 0, total, nowMs, seconds);
  }

  addConnections(
    { sentBytes, receivedBytes }: ConnectionCounts,
    seconds: number,
    nowMs: number,
  ): void {
    this.hasConnections = true;
    if (receivedBytes > 0) this.#streaks.delete("unanswered");
    else if (sentBytes > 0)
      this.#streakOf("unanswered").counter.add(seconds, seconds, nowMs, seconds);
  }

  read(nowMs: number): CallEvidence {
    const entries = CALL_FAULTS.map((fault) => {
      const { counter, example } = this.#streaks.get(fault) ?? {};
      return [fault, counter ? { ...counter.read(nowMs), example } : NO_STREAK];
    });
    return Object.fromEntries(entries);
  }

  #streakOf(fault: CallFault) {
    return this.#streaks.getOrInsertComputed(fault, () => ({
      counter: new StreakCounter(),
      example: "",
    }));
  }
}

function newCallRecord(): CallRecord {
  return new CallRecord();
}

/**
 * Tells which callers and which instances the bad requests of one service belong to. The two tables are separate and
 * bounded, and a healthy service has no rows in them.
 */
export class TrafficBreakdown {
  readonly #latency: LatencyJudge;
  readonly #all = new CallRecord();
  readonly #callers = new Map<string, CallRecord>();
  readonly #instances = new Map<string, AttemptRecord>();
  /** The instances that have no row of their own. */
  #otherInstances = newAttemptRecord();
  #badAttemptAtMs = Number.NEGATIVE_INFINITY;
  #badCallAtMs = Number.NEGATIVE_INFINITY;

  constructor(latency: LatencyJudge) {
    this.#latency = latency;
  }

  /**
   * @param connections the sum over the report's instances, if there were any connections
   * @returns the instances that had bad attempts
   */
  record(
    traffic: OutboundTraffic,
    connections: ConnectionCounts | undefined,
    nowMs: number,
  ): readonly string[] {
    const { requests, endpoints, seconds } = traffic;
    const bad = this.#badCallsIn(requests);
    let total = 0;
    for (const { count } of requests) total += count;
    const isNoted = bad !== undefined || connections !== undefined;
    const caller = this.#callerOf(traffic, isNoted);
    this.#all.addRequests(bad, total, seconds, nowMs);
    caller?.addRequests(bad, total, seconds, nowMs);
    if (connections !== undefined) caller?.addConnections(connections, seconds, nowMs);
    if (bad !== undefined || (connections?.sentBytes && !connections.receivedBytes))
      this.#badCallAtMs = nowMs;
    const hasBadAttempts =
      bad?.has("delayed") ||
      bad?.has("lost") ||
      endpoints.some(({ failed, ejectedBy }) => failed + ejectedBy > 0);
    if (hasBadAttempts) this.#badAttemptAtMs = nowMs;
    return hasBadAttempts || this.#instances.size > 0
      ? this.#addAttempts(traffic, nowMs)
      : NO_SUSPECTS;
  }

  /** Measures the recent bad calls. It is 0 if the tables hold nothing that could explain a fault. */
  troubleWeight(nowMs: number): number {
    if (this.#instances.size === 0 && nowMs - this.#badCallAtMs > ALARM_WINDOW_MS) return 0;
    const { errors, lost, refused, delayed, slow } = this.#all.read(nowMs);
    return [errors, lost, refused, delayed, slow].reduce(
      (sum, { weight }) => sum + weight,
      MIN_TROUBLE_WEIGHT,
    );
  }

  calls(nowMs: number): CallEvidence {
    return this.#all.read(nowMs);
  }

  callers(nowMs: number): CallerEvidence[] {
    return Array.from(this.#callers.values(), (record) => ({
      sources: record.sources,
      hasConnections: record.hasConnections,
      calls: record.read(nowMs),
    }));
  }

  /** Returns the evidence by instance id. `ALL_INSTANCES` stands for the instances without a row. */
  instances(nowMs: number): Map<string, AttemptEvidence> {
    const rows = [...this.#instances, [ALL_INSTANCES, this.#otherInstances] as const];
    return new Map(rows.map(([id, record]) => [id, record.read(nowMs)]));
  }

  /** Measures the recent bad attempts at an instance. An ejection counts as one. */
  suspicionOf(id: string, nowMs: number): number {
    const seen = this.#instances.get(id)?.read(nowMs);
    return seen ? seen.failed.weight + seen.delayed.weight + (seen.ejection ? 1 : 0) : 0;
  }

  forgetIdle(nowMs: number): void {
    forgetRows(this.#callers, nowMs - CALLER_KEPT_MS);
    forgetRows(this.#instances, nowMs - EJECTION_KEPT_MS);
    if (this.#instances.size === 0) return;
    const isCalm = nowMs - this.#badAttemptAtMs > ALARM_WINDOW_MS;
    if (!isCalm && this.#instances.size < INSTANCE_LIMITS.maxRows) return;
    // A full table drops its good rows too, to make room for the next failing instance.
    for (const [id, record] of this.#instances) {
      const { failed, delayed, ejection } = record.read(nowMs);
      if (failed.bad + delayed.bad === 0 && ejection === undefined) this.#instances.delete(id);
    }
    if (isCalm) this.#otherInstances = newAttemptRecord();
  }

  #callerOf(
    { source, possibleSources }: OutboundTraffic,
    isNoted: boolean,
  ): CallRecord | undefined {
    const name = possibleSources?.join() ?? source;
    if (name === "") return undefined;
    const caller = admitRow(this.#callers, name, isNoted, CALLER_LIMITS, newCallRecord);
    if (caller?.sources.length === 0) caller.sources = possibleSources ?? [source];
    return caller;
  }

  #badCallsIn(requests: readonly RequestCount[]): BadCallTable | undefined {
    let bad: BadCallTable | undefined;
    for (const row of requests) {
      if (row.outcome === "success") {
        bad = withBadCalls(bad, "delayed", row, this.#latency.countDelayed(row));
        bad = withBadCalls(bad, "slow", row, this.#latency.countSlow(row));
      } else bad = withBadCalls(bad, FAULT_OF_OUTCOME[row.outcome], row, row.count);
    }
    return bad;
  }

  #addAttempts(traffic: OutboundTraffic, nowMs: number): string[] {
    const suspects: string[] = [];
    for (const [id, sample] of attemptSamples(traffic, this.#latency.countDelayed)) {
      if (id === ALL_INSTANCES) continue;
      const isBad = isBadSample(sample);
      const row = admitRow(this.#instances, id, isBad, INSTANCE_LIMITS, newAttemptRecord);
      (row ?? this.#otherInstances).add(sample, nowMs);
      if (isBad) suspects.push(id);
    }
    return suspects;
  }
}

type BadCallTable = Map<CallFault, BadCalls>;

function withBadCalls(
  table: BadCallTable | undefined,
  fault: CallFault,
  row: RequestCount,
  count: number,
): BadCallTable | undefined {
  if (count === 0) return table;
  const bad: BadCallTable = table ?? new Map();
  bad.getOrInsertComputed(fault, () => ({ count: 0, example: exampleOf(row) })).count += count;
  return bad;
}

function exampleOf(row: RequestCount): string {
  const result = row.outcome === "success" ? "" : formatRequestResult(row);
  return row.operation && result ? `${row.operation}, ${result}` : row.operation || result;
}
