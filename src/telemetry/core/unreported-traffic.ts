import { wasHandledByService } from "../../shared/core/request-outcome.ts";
import { scaleCounts } from "./request-rows.ts";
import { totalResultCount } from "./request-stats.ts";
import { SlidingWindow } from "./sliding-window.ts";
import { ALARM_WINDOW } from "./stats-windows.ts";
import {
  EMPTY_OUTBOUND,
  type EndpointTraffic,
  type OutboundTraffic,
  type RequestCount,
  type ServiceTraffic,
} from "./traffic-report.ts";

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

/** Requests that callers reported, and that are not matched with an instance's report yet. */
interface Unmatched {
  succeeded: number;
  /** Failed plus cancelled requests, because a timeout is a failure at the caller but a cancellation at the instance. */
  others: number;
  inFlight: number;
}

/**
 * Finds the traffic of callers that send no reports, by subtracting callers' reports from instances' reports of about
 * the same time. A request that both sides report is therefore counted once.
 */
export class UnreportedTrafficFinder {
  /** The callers' reports by service, oldest first. */
  readonly #sent = new Map<string, ReceivedTrafficReport[]>();
  #served: ReceivedTrafficReport[] = [];
  readonly #unmatched = new WeakMap<EndpointTraffic, Unmatched>();
  /** The longest report interval that agents have used recently. */
  readonly #intervals = new SlidingWindow({ ...ALARM_WINDOW, newSlice: () => ({ seconds: 1 }) });

  add(traffic: ServiceTraffic, nowMs: number, isOwn = false): void {
    const longest = this.#intervals.current(nowMs);
    longest.seconds = Math.max(longest.seconds, traffic.seconds);
    const heard = { traffic, atMs: nowMs, isOwn };
    if (traffic.isServed) this.#served.push(heard);
    else if (this.#sent.get(keyOf(traffic))?.push(heard) === undefined)
      this.#sent.set(keyOf(traffic), [heard]);
  }

  /** Returns the requests that instances served a few seconds ago but no caller reported. Call it every second. */
  take(nowMs: number): Unreported[] {
    const longest = Math.max(1, ...this.#intervals.slices(nowMs).map(({ seconds }) => seconds));
    const skewMs = MAX_SKEW_MS + (longest - 1) * 1_000;
    const isDue = ({ atMs }: ReceivedTrafficReport): boolean => nowMs - atMs >= skewMs;
    const due = Map.groupBy(this.#served.filter(isDue), ({ traffic }) => keyOf(traffic));
    this.#served = this.#served.filter((heard) => !isDue(heard));
    const found = [...due].flatMap(([key, served]) => this.#unreported(key, served));
    for (const [key, reports] of this.#sent) {
      const kept = reports.filter(({ atMs }) => nowMs - atMs < 2 * skewMs);
      if (kept.length === 0) this.#sent.delete(key);
      else this.#sent.set(key, kept);
    }
    return found;
  }

  #unreported(key: string, served: readonly ReceivedTrafficReport[]): Unreported[] {
    const sent = (this.#sent.get(key) ?? []).flatMap(({ traffic }) => traffic.endpoints);
    const sentTo = Map.groupBy(sent, ({ id }) => id);
    return served.flatMap(({ traffic, isOwn }) => {
      const rowsAt = Map.groupBy(traffic.requests, ({ endpoint }) => endpoint);
      const counted = new Map(traffic.endpoints.map((one) => [one.id, one]));
      const rests = [...new Set([...counted.keys(), ...rowsAt.keys()])].flatMap((id) => {
        const rows = rowsAt.get(id) ?? [];
        const all = withRefusals(counted.get(id) ?? { ...NOTHING, id }, rows);
        const rest = this.#rest(all, sentTo.get(id) ?? []);
        return rest ? { rest, requests: restOf(rows, countsOf(all), countsOf(rest)) } : [];
      });
      if (rests.length === 0) return [];
      const { namespace, service, seconds } = traffic;
      const endpoints = rests.map(({ rest }) => rest);
      const requests = rests.flatMap((one) => one.requests);
      return { ...EMPTY_OUTBOUND, namespace, service, seconds, endpoints, requests, isOwn };
    });
  }

  /** Subtracts callers' reports from an instance's report. The remainder keeps the latency distribution of the whole. */
  #rest(served: EndpointTraffic, sent: readonly EndpointTraffic[]): EndpointTraffic | undefined {
    const all = countsOf(served);
    const left = { ...all };
    for (const report of sent) {
      const unmatched = this.#unmatched.get(report) ?? countsOf(report);
      this.#unmatched.set(report, unmatched);
      for (const name of ["succeeded", "others", "inFlight"] as const) {
        const matched = Math.min(left[name], unmatched[name]);
        left[name] -= matched;
        unmatched[name] -= matched;
      }
    }
    const { succeeded, others, inFlight } = left;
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
      connections: sent.some((one) => one.connections) ? undefined : served.connections,
    };
  }
}

function keyOf({ namespace, service }: ServiceTraffic): string {
  return `${namespace}/${service}`;
}

function countsOf({ succeeded, failed, cancelled, inFlight }: EndpointTraffic): Unmatched {
  return { succeeded, others: failed + cancelled, inFlight };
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
