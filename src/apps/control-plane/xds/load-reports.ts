import { CALLS_END_WITHIN_MS } from "../../../discovery/core/drain-state/applied-versions.ts";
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

export interface ServiceLoad extends XdsLoad {
  readonly service: ServiceKey;
}

class Reporter {
  #atMs = NEVER;
  /** The arrival time of the previous report. The latest report describes some moment after this time. */
  previousAtMs = NEVER;
  /** For each recently reported cluster, a lower bound of the time at which the client last saw it idle. */
  readonly idleAtMs = new Map<string, number>();
  /** The services for which any report has shown a request. */
  readonly called = new Set<ServiceKey>();

  reported(loads: readonly ServiceLoad[], nowMs: number): void {
    this.previousAtMs = this.#atMs;
    this.#atMs = nowMs;
    const { idleAtMs } = this;
    for (const [cluster, atMs] of idleAtMs)
      if (nowMs - atMs > CALLS_END_WITHIN_MS) idleAtMs.delete(cluster);
    const busy = new Set(
      loads.flatMap(({ cluster, inProgress }) => (inProgress > 0 ? cluster : [])),
    );
    for (const { service, cluster, inProgress, succeeded, failed } of loads) {
      if (inProgress + succeeded + failed > 0) this.called.add(service);
      idleAtMs.set(
        cluster,
        busy.has(cluster) ? (idleAtMs.get(cluster) ?? NEVER) : this.previousAtMs,
      );
    }
  }
}

/** The latest load reports of xDS clients. A connection may have several report streams, as with Python's gRPC. */
export class LoadReports {
  readonly #reporters = new Map<string, Set<Reporter>>();
  readonly totals = new Map<ServiceKey, ReportedRequests>();

  /** @returns the handlers for one stream's reports and for its close */
  open(peer: string): { reported: Reporter["reported"]; closed: () => void } {
    const reporter = new Reporter();
    const others = this.#reporters.getOrInsertComputed(peer, () => new Set());
    others.add(reporter);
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

  /** Whether a report made after `sinceMs` names the cluster as idle. A report that omits the cluster proves nothing. */
  wasIdleSince(peer: string, cluster: string, sinceMs: number): boolean {
    const times = [...(this.#reporters.get(peer) ?? [])].flatMap(
      ({ idleAtMs }) => idleAtMs.get(cluster) ?? [],
    );
    return times.length > 0 && times.every((atMs) => atMs >= sinceMs);
  }

  /** Whether the client has reported after `sinceMs`, and none of its reports has shown a request to the service. */
  hasNeverCalled(peer: string, service: ServiceKey, sinceMs: number): boolean {
    const reporters = [...(this.#reporters.get(peer) ?? [])];
    return (
      reporters.length > 0 &&
      reporters.every(({ previousAtMs, called }) => previousAtMs >= sinceMs && !called.has(service))
    );
  }
}
