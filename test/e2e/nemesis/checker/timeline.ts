import {
  ANY_REPLICA,
  type ConfirmedCall,
  type History,
  type ProcessRecord,
  type TimeSpan,
} from "../history.ts";

/**
 * The recovery time after a repair: 15 s for NATS and the replicas to notice, plus 10 s to converge
 * (docs/reference/guarantees.md, B1 and B4).
 */
export const RECOVERY_MS = 25_000;

/** The time allowed for a change to propagate. It normally takes milliseconds; the rest is for a busy machine. */
export const PROPAGATION_ALLOWANCE_MS = 8_000;

/** The minimum time that a restarted replica waits for peers: below the real 30 s, as it starts during the fault. */
const WAITS_FOR_PEERS_MS = 20_000;

/** The fraction of a lease within which a heartbeat counts as on time. */
const LEASE_SHARE = 0.8;

/** A violation of an invariant ("law") in a recorded history. */
export interface InvariantViolation {
  readonly law: string;
  readonly atMs: number;
  /** Groups the violations that probably have the same cause. */
  readonly subject: string;
  readonly detail: string;
}

/** Determines which guarantees apply at each moment of a recorded history. */
export class GuaranteeTimeline {
  readonly history: History;
  /** The spans of all faults and stalls, including their recovery time, sorted by start. */
  readonly #troubles: readonly TimeSpan[];
  readonly #stalls: readonly TimeSpan[];

  constructor(history: History) {
    this.history = history;
    this.#stalls = history.stalls.map(({ startMs, endMs }) => ({
      startMs,
      endMs: endMs + PROPAGATION_ALLOWANCE_MS,
    }));
    const faults = history.faults.map(({ startMs, endMs }) => ({
      startMs,
      endMs: endMs + RECOVERY_MS,
    }));
    this.#troubles = [...faults, ...this.#stalls].sort((a, b) => a.startMs - b.startMs);
  }

  /** Whether the span overlaps no fault and no recovery period. */
  isCalm(span: TimeSpan): boolean {
    return !this.#troubles.some((trouble) => spansOverlap(trouble, span));
  }

  /**
   * Returns the time by which every replica and caller must know of an event at `atMs`. Faults after that time do not
   * excuse losing the event.
   */
  knownFrom(atMs: number): number {
    let fromMs = atMs;
    for (const trouble of this.#troubles) {
      if (spansOverlap(trouble, { startMs: fromMs, endMs: fromMs + PROPAGATION_ALLOWANCE_MS }))
        fromMs = trouble.endMs;
    }
    return fromMs + PROPAGATION_ALLOWANCE_MS;
  }

  /**
   * Whether a confirmed change may be lost, because the confirming replica lost its disk before the change was
   * guaranteed to have replicated.
   */
  mayBeLost({ replica, ...span }: ConfirmedCall): boolean {
    const untold = this.#untilKnown(span);
    return this.history.faults.some(
      (fault) =>
        fault.wipes !== undefined &&
        [fault.wipes, ANY_REPLICA].includes(replica) &&
        spansOverlap(fault, untold),
    );
  }

  /** The service's processes that are ready, renew their lease, and own their id throughout the span. */
  live(service: string, span: TimeSpan): ProcessRecord[] {
    if (this.#stalls.some((stall) => spansOverlap(stall, span))) return [];
    return this.history.processes.filter(
      (one) => one.service === service && this.#liveSince(one, span) !== undefined,
    );
  }

  /** Returns the service's live processes that every replica and caller must already know when the span starts. */
  due(service: string, span: TimeSpan): ProcessRecord[] {
    return this.live(service, span).filter(
      (one) => this.knownFrom(this.#liveSince(one, span) ?? span.endMs) <= span.startMs,
    );
  }

  /** Whether the process still runs at `atMs`, and no later process has taken its id. */
  holdsItsId(one: ProcessRecord, atMs: number): boolean {
    if (one.stoppedMs !== undefined && one.stoppedMs <= atMs) return false;
    return !this.history.processes.some(
      ({ service, id, startedMs }) =>
        service === one.service && id === one.id && startedMs > one.startedMs && startedMs <= atMs,
    );
  }

  /** Whether a disk wipe may have lost the process's registration. Only Consul HTTP-check clients never re-register. */
  mayBeForgotten({ way, reports, startedMs }: ProcessRecord, atMs: number): boolean {
    if (way !== "consul-http") return false;
    const wipes = this.history.faults
      .filter(({ wipes }) => wipes !== undefined)
      .map((wipe) => this.#untilKnown(wipe));
    const isLastCopyLost = (wipe: TimeSpan) =>
      spansOverlap(wipe, { startMs: startedMs, endMs: atMs }) && this.isRebuilding(wipe);
    return reports.every((report) => this.mayBeLost(report)) || wipes.some(isLastCopyLost);
  }

  /** Whether all replicas have restarted and may not have synchronized yet. */
  isRebuilding(span: TimeSpan): boolean {
    return this.history.faults.some(
      (fault) => fault.isTotal && spansOverlap(this.#untilKnown(fault), span),
    );
  }

  /** Whether a restarted replica may have timed out waiting for its peers, and so serves only its own state. */
  servesAlone(replica: string, span: TimeSpan): boolean {
    return this.history.faults.some(
      (fault) =>
        (fault.wipes === replica || fault.restarts?.includes(replica) === true) &&
        span.endMs >= fault.endMs + WAITS_FOR_PEERS_MS &&
        spansOverlap(this.#untilKnown(fault), span),
    );
  }

  #untilKnown({ startMs, endMs }: TimeSpan): TimeSpan {
    return { startMs, endMs: this.knownFrom(endMs) };
  }

  #liveSince(one: ProcessRecord, span: TimeSpan): number | undefined {
    if (one.readyMs === undefined || one.readyMs > span.startMs) return undefined;
    if (!this.holdsItsId(one, span.endMs) || this.mayBeForgotten(one, span.endMs)) return undefined;
    return one.leaseMs === undefined ? one.readyMs : reportingSince(one, one.leaseMs, span);
  }
}

/** The start of the unbroken series of confirmed heartbeats that covers the span. */
function reportingSince({ reports }: ProcessRecord, leaseMs: number, span: TimeSpan) {
  let sinceMs: number | undefined;
  let untilMs = Number.NEGATIVE_INFINITY;
  for (const { startMs, endMs } of reports) {
    if (untilMs >= span.endMs) break;
    if (endMs > untilMs) sinceMs = endMs;
    untilMs = startMs + leaseMs * LEASE_SHARE;
  }
  return sinceMs !== undefined && sinceMs <= span.startMs && untilMs >= span.endMs
    ? sinceMs
    : undefined;
}

export function spansOverlap(a: TimeSpan, b: TimeSpan): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}

export function describeProcess({ id, port }: ProcessRecord): string {
  return `${id} (port ${port})`;
}
