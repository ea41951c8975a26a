import type { ServiceKey } from "../../../shared/core/names.ts";
import type { XdsLoad } from "./xds-service.ts";

/** The interval is short because reports are small, and a drain waits for two of them. */
export const LOAD_INTERVAL_MS = 2_000;

/** The request totals that xDS clients have reported for one service since this replica started. */
export interface ReportedRequests {
  readonly succeeded: number;
  readonly failed: number;
  readonly dropped: number;
}

const NEVER = Number.NEGATIVE_INFINITY;

class Reporter {
  #atMs = NEVER;
  /** The arrival time of the previous report. The latest report describes some moment after this time. */
  #previousAtMs = NEVER;
  /** For each cluster with requests in flight, a lower bound of the time at which the cluster was last idle. */
  #busy = new Map<string, number>();

  reported(loads: readonly XdsLoad[], nowMs: number): void {
    const busy = new Map<string, number>();
    for (const { cluster, inProgress } of loads) {
      if (inProgress > 0) busy.set(cluster, this.#busy.get(cluster) ?? this.#previousAtMs);
    }
    this.#busy = busy;
    this.#previousAtMs = this.#atMs;
    this.#atMs = nowMs;
  }

  wasIdleSince(cluster: string, sinceMs: number): boolean {
    return (this.#busy.get(cluster) ?? this.#previousAtMs) >= sinceMs;
  }
}

/** The latest load reports of xDS clients. A connection may have several report streams, as with Python's gRPC. */
export class LoadReports {
  readonly #reporters = new Map<string, Set<Reporter>>();
  readonly totals = new Map<ServiceKey, ReportedRequests>();

  /** @returns the handlers for one stream's reports and for its close */
  open(peer: string): { reported: Reporter["reported"]; closed: () => void } {
    const reporter = new Reporter();
    const others = this.#reporters.get(peer) ?? new Set();
    this.#reporters.set(peer, others.add(reporter));
    return {
      reported: (loads, nowMs) => reporter.reported(loads, nowMs),
      closed: () => {
        others.delete(reporter);
        if (others.size === 0) this.#reporters.delete(peer);
      },
    };
  }

  count(service: ServiceKey, { succeeded, failed, dropped }: XdsLoad): void {
    if (succeeded + failed + dropped === 0) return;
    const known = this.totals.get(service) ?? { succeeded: 0, failed: 0, dropped: 0 };
    this.totals.set(service, {
      succeeded: known.succeeded + succeeded,
      failed: known.failed + failed,
      dropped: known.dropped + dropped,
    });
  }

  /** Whether the client reported no in-flight request to the cluster at some time after `sinceMs`. */
  wasIdleSince(peer: string, cluster: string, sinceMs: number): boolean {
    const reporters = this.#reporters.get(peer);
    if (reporters === undefined) return false;
    return [...reporters].every((reporter) => reporter.wasIdleSince(cluster, sinceMs));
  }
}
