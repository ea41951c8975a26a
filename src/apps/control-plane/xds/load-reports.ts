import type { ServiceKey } from "../../../core/model/names.ts";
import type { XdsLoad } from "./ports/xds-service.ts";

/** Reports are small, and drains wait for the second one. */
export const LOAD_INTERVAL_MS = 2_000;

/** Requests of all clients to one service since this replica started. */
export interface ReportedRequests {
  readonly succeeded: number;
  readonly failed: number;
  readonly dropped: number;
}

const NEVER = Number.NEGATIVE_INFINITY;

/** One client's stream of reports. */
class Reporter {
  #atMs = NEVER;
  /** Of the report before: what a report says holds for some time after that. */
  #previousAtMs = NEVER;
  /** Clusters with requests under way, and the `#previousAtMs` of their last report without any. */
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

/** What clients last reported of their requests. Python opens a stream of reports for each service, on one connection. */
export class LoadReports {
  readonly #reporters = new Map<string, Set<Reporter>>();
  readonly totals = new Map<ServiceKey, ReportedRequests>();

  /** @returns takes the reports of one stream, and its end */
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

  /** Whether the client had no request under way to the cluster at some time after `sinceMs`, as far as it says. */
  wasIdleSince(peer: string, cluster: string, sinceMs: number): boolean {
    const reporters = this.#reporters.get(peer);
    if (reporters === undefined) return false;
    return [...reporters].every((reporter) => reporter.wasIdleSince(cluster, sinceMs));
  }
}
