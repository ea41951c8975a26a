import { wasHandledByService } from "../../shared/core/request-outcome.ts";
import { scaleCounts } from "./request-rows.ts";
import { totalResultCount } from "./request-stats.ts";
import { SlidingWindow } from "./sliding-window.ts";
import { ALARM_WINDOW } from "./stats-windows.ts";
import {
  ALL_INSTANCES,
  EMPTY_OUTBOUND,
  type EndpointTraffic,
  type OutboundTraffic,
  type RequestCount,
  type ServiceTraffic,
} from "./traffic-report.ts";
import { UnmatchedCount } from "./unmatched-count.ts";

/** The maximum gap between a caller's and an instance's report. Each waits up to 1 s in an agent and 1 s in a replica. */
const MAX_SKEW_MS = 3_000;

interface ReceivedTrafficReport {
  readonly traffic: ServiceTraffic;
  readonly atMs: number;
  readonly isOwn: boolean;
}

/** Traffic that no caller reported. `isOwn`: an agent of this replica counted it. */
type Unreported = OutboundTraffic & { readonly isOwn: boolean };

const NOTHING = {
  succeeded: 0,
  clientErrors: 0,
  failed: 0,
  cancelled: 0,
  inFlight: 0,
  ejectedBy: 0,
  latency: [],
  latencySumMs: 0,
};

interface Unmatched {
  readonly succeeded: number;
  /** Failed plus cancelled requests, because a timeout is a failure at the caller but a cancellation at the instance. */
  readonly others: number;
}

/** What is kept of the callers' reports about one instance. The histograms would take ten times the memory. */
class Sent {
  readonly succeeded = new UnmatchedCount();
  readonly others = new UnmatchedCount();
  readonly inFlight = new UnmatchedCount();
  atMs = Number.NEGATIVE_INFINITY;
  connectionsAtMs = Number.NEGATIVE_INFINITY;
}

/**
 * Finds the traffic of callers that send no reports, by subtracting callers' reports from instances' reports of about
 * the same time. A request that both sides report is therefore counted once.
 */
export class UnreportedTrafficFinder {
  /** The callers' reports by service and instance. */
  readonly #sent = new Map<string, Map<string, Sent>>();
  #sweptAtMs = Number.NEGATIVE_INFINITY;
  #served: ReceivedTrafficReport[] = [];
  /** The longest report interval that agents have used recently. */
  readonly #intervals = new SlidingWindow({ ...ALARM_WINDOW, newSlice: () => ({ seconds: 1 }) });

  add(traffic: ServiceTraffic, nowMs: number, isOwn = false): void {
    const longest = this.#intervals.current(nowMs);
    longest.seconds = Math.max(longest.seconds, traffic.seconds);
    if (traffic.isServed) {
      this.#served.push({ traffic, atMs: nowMs, isOwn });
      return;
    }
    const byId = this.#sent.getOrInsertComputed(keyOf(traffic), () => new Map<string, Sent>());
    for (const { id, succeeded, failed, cancelled, inFlight, connections } of traffic.endpoints) {
      const sent = byId.getOrInsertComputed(id, newSent);
      sent.succeeded.add(succeeded, nowMs);
      sent.others.add(failed + cancelled, nowMs);
      sent.inFlight.add(inFlight, nowMs);
      sent.atMs = nowMs;
      if (connections !== undefined) sent.connectionsAtMs = nowMs;
    }
  }

  /** Returns the requests that instances served a few seconds ago but no caller reported. Call it every second. */
  take(nowMs: number): Unreported[] {
    const longest = Math.max(1, ...this.#intervals.slices(nowMs).map(({ seconds }) => seconds));
    const skewMs = MAX_SKEW_MS + (longest - 1) * 1_000;
    const isDue = ({ atMs }: ReceivedTrafficReport): boolean => nowMs - atMs >= skewMs;
    const due = Map.groupBy(this.#served.filter(isDue), ({ traffic }) => keyOf(traffic));
    this.#served = this.#served.filter((heard) => !isDue(heard));
    // A report counts until the first call after this time, which comes up to a second later.
    const cutoffMs = nowMs - 2 * skewMs - 1_000;
    const found = [...due].flatMap(([key, served]) => this.#unreported(key, served, cutoffMs));
    if (nowMs - this.#sweptAtMs >= skewMs) this.#sweep(cutoffMs, nowMs);
    return found;
  }

  /** The replica of the callers, or that of the instance, may have added up the rows of all instances. */
  #sentTo(key: string, id: string, cutoffMs: number): readonly Sent[] {
    const byId = this.#sent.get(key);
    if (byId === undefined) return [];
    const all = id === ALL_INSTANCES ? [...byId.values()] : [byId.get(id), byId.get(ALL_INSTANCES)];
    return all.filter((sent): sent is Sent => sent !== undefined && sent.atMs > cutoffMs);
  }

  #sweep(cutoffMs: number, nowMs: number): void {
    this.#sweptAtMs = nowMs;
    for (const [key, byId] of this.#sent) {
      for (const [id, { atMs, succeeded, others, inFlight }] of byId) {
        if (atMs <= cutoffMs) byId.delete(id);
        else for (const count of [succeeded, others, inFlight]) count.match(0, cutoffMs);
      }
      if (byId.size === 0) this.#sent.delete(key);
    }
  }

  #unreported(
    key: string,
    served: readonly ReceivedTrafficReport[],
    cutoffMs: number,
  ): Unreported[] {
    return served.flatMap(({ traffic, isOwn }) => {
      const rowsAt = Map.groupBy(traffic.requests, ({ endpoint }) => endpoint);
      const counted = new Map(traffic.endpoints.map((one) => [one.id, one]));
      const rests = [...new Set([...counted.keys(), ...rowsAt.keys()])].flatMap((id) => {
        const rows = rowsAt.get(id) ?? [];
        const all = withRefusals(counted.get(id) ?? { ...NOTHING, id }, rows);
        const rest = this.#rest(all, this.#sentTo(key, id, cutoffMs), cutoffMs);
        return rest ? { rest, requests: restOf(rows, countsOf(all), countsOf(rest)) } : [];
      });
      if (rests.length === 0) return [];
      const { namespace, service, seconds, late } = traffic;
      const endpoints = rests.map(({ rest }) => rest);
      const requests = rests.flatMap((one) => one.requests);
      return { ...EMPTY_OUTBOUND, namespace, service, seconds, late, endpoints, requests, isOwn };
    });
  }

  /** Subtracts callers' reports from an instance's report. The remainder keeps the latency distribution of the whole. */
  #rest(
    served: EndpointTraffic,
    sent: readonly Sent[],
    cutoffMs: number,
  ): EndpointTraffic | undefined {
    const all = countsOf(served);
    let { succeeded, others } = all;
    let { inFlight } = served;
    for (const unmatched of sent) {
      succeeded = unmatched.succeeded.match(succeeded, cutoffMs);
      others = unmatched.others.match(others, cutoffMs);
      inFlight = unmatched.inFlight.match(inFlight, cutoffMs);
    }
    // Callers and instances sample at different times, so differing in-flight counts do not prove a hidden caller.
    if (succeeded + others === 0 && (sent.length > 0 || inFlight === 0)) return undefined;
    const failed = Math.round((served.failed * others) / Math.max(1, all.others));
    const share = (succeeded + failed) / Math.max(1, served.succeeded + served.failed);
    return {
      id: served.id,
      succeeded,
      failed,
      cancelled: others - failed,
      inFlight,
      ejectedBy: 0,
      latency: scaleCounts(served.latency, share),
      clientErrors: Math.round((served.clientErrors * succeeded) / Math.max(1, served.succeeded)),
      latencySumMs: served.latencySumMs * share,
      // Omit connections if a caller reported any. The two sides count slightly different bytes, so subtracting would
      // show a caller that does not exist.
      connections: sent.some((one) => one.connectionsAtMs > cutoffMs)
        ? undefined
        : served.connections,
    };
  }
}

function newSent(): Sent {
  return new Sent();
}

function keyOf({ namespace, service }: ServiceTraffic): string {
  return `${namespace}/${service}`;
}

function countsOf({ succeeded, failed, cancelled }: EndpointTraffic): Unmatched {
  return { succeeded, others: failed + cancelled };
}

/** Adds rejected requests to an instance's failures: the application never saw them, but callers count them as failed. */
function withRefusals(served: EndpointTraffic, rows: readonly RequestCount[]): EndpointTraffic {
  const refused = totalResultCount(rows.filter(({ outcome }) => outcome === "refused"));
  return { ...served, failed: served.failed + refused };
}

/** Splits the unreported requests over the instance's rows in proportion, as their operations are unknown. */
function restOf(rows: readonly RequestCount[], all: Unmatched, left: Unmatched): RequestCount[] {
  return (["succeeded", "others"] as const).flatMap((kind) => {
    const own = rows.filter(
      ({ outcome }) => wasHandledByService(outcome) === (kind === "succeeded"),
    );
    const share = left[kind] / Math.max(1, all[kind]);
    const counts = scaleCounts(
      own.map(({ count }) => count),
      share,
    );
    return own.flatMap((row, i) => {
      const count = counts[i] ?? 0;
      const kept = count / row.count;
      const times = {
        latency: scaleCounts(row.latency, kept),
        latencySumMs: row.latencySumMs * kept,
      };
      return count === 0 ? [] : { ...row, count, ...times };
    });
  });
}
