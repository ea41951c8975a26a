import { type ServiceKey, serviceKey } from "../model/names.ts";
import { OTHER } from "../model/operation.ts";
import {
  noOutcomes,
  type OutcomeCounts,
  type RequestOutcome,
  type RequestResult,
} from "../model/request-outcome.ts";
import { OperationNames } from "./operation-names.ts";
import {
  addResult,
  countOf,
  RecentRequests,
  type RequestStats,
  type ResultCount,
  unansweredShare,
} from "./recent-requests.ts";
import { addLatencies, type Latencies, requestsOf } from "./request-rows.ts";
import type { RequestCount, ServiceTraffic } from "./traffic-report.ts";

/** An operation is forgotten after one to two of these without a request. */
const IDLE_MS = 600_000;

const SILENT_MS = 60_000;

/** A service that has recovered has no failures in its last seconds, but many in its last minutes. */
const STILL_FAILS_MS = 5_000;

/** A report covers the second before it. */
const REPORT_MS = 1_000;

/** Since the start, of what this replica's own agents report. */
export interface RequestTotals extends Latencies {
  readonly outcomes: OutcomeCounts;
  readonly refusals: ResultCount[];
  readonly operations: Map<string, { readonly outcomes: OutcomeCounts; successMs: number }>;
}

export interface OperationStats {
  readonly name: string;
  readonly requests: RequestStats;
}

/** Requests of the last two minutes that had one of some outcomes. */
export interface BadRequests {
  readonly count: number;
  /** All requests of that time. */
  readonly ended: number;
  /** The operation with most of them, or `""`, and its most frequent result. */
  readonly worst: RequestResult & { readonly operation: string };
}

interface Entry {
  readonly sinceMs: number;
  readonly recent: RecentRequests;
  readonly lastAtMs: Partial<OutcomeCounts>;
  readonly names: OperationNames;
  readonly operations: Map<string, RecentRequests>;
  readonly callers: Map<string, RecentRequests>;
  readonly endpoints: Map<string, RecentRequests>;
  readonly totals: RequestTotals;
}

/** What the callers of each service see: one outcome for each request, by operation and by caller. */
export class RequestStatsStore {
  readonly #services = new Map<ServiceKey, Entry>();
  #freedAtMs: number | undefined;

  /** @param isOwn the agents of this replica reported it */
  record(traffic: ServiceTraffic, isOwn: boolean, nowMs: number): void {
    const key = serviceKey(traffic.namespace, traffic.service);
    const entry = this.#services.get(key) ?? newEntry(nowMs - REPORT_MS);
    this.#services.set(key, entry);
    for (const row of requestsOf(traffic)) {
      const operation = entry.names.admit(row.operation, row, row.count);
      entry.recent.add(row, nowMs);
      entry.lastAtMs[row.outcome] = nowMs;
      partOf(entry.callers, traffic.source, false).add(row, nowMs);
      if (row.endpoint !== "") partOf(entry.endpoints, row.endpoint, false).add(row, nowMs);
      if (operation !== "") partOf(entry.operations, operation, true).add(row, nowMs);
      if (isOwn) addToTotals(entry.totals, operation, row);
    }
  }

  /** The services with requests during the last minute. */
  called(nowMs: number): ServiceKey[] {
    return [...this.#services].flatMap(([key, { recent }]) =>
      nowMs - recent.heardAtMs > SILENT_MS ? [] : key,
    );
  }

  *totals(): Iterable<readonly [ServiceKey, RequestTotals]> {
    for (const [key, { totals }] of this.#services) yield [key, totals];
  }

  /** @param source one of its callers. @returns `undefined` when nothing is known of its requests */
  statsOf(key: ServiceKey, nowMs: number, source?: string): RequestStats | undefined {
    const entry = this.#services.get(key);
    const recent = source === undefined ? entry?.recent : entry?.callers.get(source);
    return entry && recent?.stats(nowMs, entry.sinceMs);
  }

  /** Of the requests whose last attempt was at that instance. */
  statsAt(key: ServiceKey, endpoint: string, nowMs: number): RequestStats | undefined {
    const entry = this.#services.get(key);
    return entry?.endpoints.get(endpoint)?.stats(nowMs, entry.sinceMs);
  }

  /** Those that are called now: failing ones first, then those with client errors, then the busiest. */
  operationsOf(key: ServiceKey, nowMs: number): OperationStats[] {
    const { operations = [], sinceMs = 0 } = this.#services.get(key) ?? {};
    return Array.from(operations, ([name, recent]) => ({
      name,
      requests: recent.stats(nowMs, sinceMs),
    }))
      .filter(({ requests }) => requests.perSecond > 0)
      .sort(
        ({ requests: a }, { requests: b }) =>
          unansweredShare(b) - unansweredShare(a) ||
          b.clientErrorShare - a.clientErrorShare ||
          b.perSecond - a.perSecond,
      );
  }

  /**
   * @returns `undefined` without such requests, and once the service has recovered. A pause is no recovery: a service that is
   *   rarely called may fail every time.
   */
  badRequests(
    key: ServiceKey,
    outcomes: readonly RequestOutcome[],
    nowMs: number,
  ): BadRequests | undefined {
    const entry = this.#services.get(key);
    if (entry === undefined) return undefined;
    const { recent, lastAtMs, operations } = entry;
    const badAtMs = Math.max(...outcomes.map((one) => lastAtMs[one] ?? Number.NEGATIVE_INFINITY));
    if (recent.heardAtMs > badAtMs && nowMs - badAtMs > STILL_FAILS_MS) return undefined;
    const badOf = (operation: string, requests: RecentRequests) => {
      const results = requests.lastMinutes(nowMs);
      const bad = results.filter(({ outcome }) => outcomes.includes(outcome));
      const [first] = bad.sort((a, b) => b.count - a.count);
      const worst = first && { outcome: first.outcome, cause: first.cause, operation };
      return worst && { count: countOf(bad), ended: countOf(results), worst };
    };
    const all = badOf("", recent);
    const [worst = all] = [...operations]
      .flatMap(([name, requests]) => badOf(name === OTHER ? "" : name, requests) ?? [])
      .sort((a, b) => b.count - a.count);
    return all && worst && { ...all, worst: worst.worst };
  }

  /** Call it about once a minute. @param retentionMs how long a silent service stays that has no instance or record */
  forgetSilent(nowMs: number, exists: (key: ServiceKey) => boolean, retentionMs: number): void {
    this.#freedAtMs ??= nowMs;
    const isDue = nowMs - this.#freedAtMs >= IDLE_MS;
    if (isDue) this.#freedAtMs = nowMs;
    for (const [key, { recent, names, operations, callers, endpoints, totals }] of this.#services) {
      const isSilent = nowMs - recent.heardAtMs > Math.min(retentionMs, IDLE_MS);
      if (isSilent && !exists(key)) this.#services.delete(key);
      forgetSilentParts(callers, nowMs);
      forgetSilentParts(endpoints, nowMs);
      for (const name of isDue ? names.forgetIdle() : []) {
        operations.delete(name);
        totals.operations.delete(name);
      }
    }
  }
}

function addToTotals(totals: RequestTotals, operation: string, row: RequestCount): void {
  totals.outcomes[row.outcome] += row.count;
  addLatencies(totals, row);
  if (row.outcome === "refused") addResult(totals.refusals, row);
  if (operation === "") return;
  const own = totals.operations.get(operation) ?? { outcomes: noOutcomes(), successMs: 0 };
  totals.operations.set(operation, own);
  own.outcomes[row.outcome] += row.count;
  own.successMs += row.latencySumMs;
}

function forgetSilentParts(parts: Map<string, RecentRequests>, nowMs: number): void {
  for (const [name, { heardAtMs }] of parts) if (nowMs - heardAtMs > SILENT_MS) parts.delete(name);
}

function partOf(
  parts: Map<string, RecentRequests>,
  name: string,
  keepsMinutes: boolean,
): RecentRequests {
  const part = parts.get(name) ?? new RecentRequests(keepsMinutes);
  parts.set(name, part);
  return part;
}

function newEntry(sinceMs: number): Entry {
  const totals = { outcomes: noOutcomes(), refusals: [], operations: new Map() };
  return {
    sinceMs,
    recent: new RecentRequests(),
    lastAtMs: {},
    names: new OperationNames(),
    operations: new Map(),
    callers: new Map(),
    endpoints: new Map(),
    totals: { ...totals, latency: [], latencySumMs: 0 },
  };
}
