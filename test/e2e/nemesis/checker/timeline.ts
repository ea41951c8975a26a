import {
  ANY_REPLICA,
  type Confirmation,
  type History,
  type ProcessRecord,
  type Span,
} from "../history.ts";

/** After a repair: 15 s until NATS and replicas notice, and 10 s until they agree (docs/reference/guarantees.md, B1 and B4). */
export const RECOVERY_MS = 25_000;

/** Without a fault, a change is everywhere in milliseconds; the rest is for a busy machine. */
export const SPREAD_MS = 8_000;

/** A replica waits 30 s from its start, which is some seconds before the end of its fault. */
const WAITS_FOR_PEERS_MS = 20_000;

/** A report that comes later than this share of its lease may have come too late. */
const LEASE_SHARE = 0.8;

/** A law that a history breaks. */
export interface Violation {
  readonly law: string;
  readonly atMs: number;
  /** The same for all violations that one cause is likely to explain. */
  readonly subject: string;
  readonly detail: string;
}

/** What the mesh owes at each moment of a history. */
export class Timeline {
  readonly history: History;
  /** The faults with their recovery, by their start. */
  readonly #troubles: readonly Span[];
  readonly #stalls: readonly Span[];

  constructor(history: History) {
    this.history = history;
    this.#stalls = history.stalls.map(({ startMs, endMs }) => ({
      startMs,
      endMs: endMs + SPREAD_MS,
    }));
    const faults = history.faults.map(({ startMs, endMs }) => ({
      startMs,
      endMs: endMs + RECOVERY_MS,
    }));
    this.#troubles = [...faults, ...this.#stalls].sort((a, b) => a.startMs - b.startMs);
  }

  /** Whether no fault, and no recovery from one, overlaps it. */
  isCalm(span: Span): boolean {
    return !this.#troubles.some((trouble) => overlap(trouble, span));
  }

  /** From when everybody must know what happened at that time. No later fault excuses forgetting it. */
  knownFrom(atMs: number): number {
    let fromMs = atMs;
    for (const trouble of this.#troubles) {
      if (overlap(trouble, { startMs: fromMs, endMs: fromMs + SPREAD_MS })) fromMs = trouble.endMs;
    }
    return fromMs + SPREAD_MS;
  }

  /** Whether the replica lost its disk before it had to have told the others. */
  mayBeLost({ replica, ...span }: Confirmation): boolean {
    const untold = this.#untilKnown(span);
    return this.history.faults.some(
      (fault) =>
        fault.wipes !== undefined &&
        [fault.wipes, ANY_REPLICA].includes(replica) &&
        overlap(fault, untold),
    );
  }

  /** Those of a service that are ready and report during the whole span, and are the latest of their id. */
  live(service: string, span: Span): ProcessRecord[] {
    if (this.#stalls.some((stall) => overlap(stall, span))) return [];
    return this.history.processes.filter(
      (one) => one.service === service && this.#liveSince(one, span) !== undefined,
    );
  }

  /** The live ones that everybody must know by then. */
  due(service: string, span: Span): ProcessRecord[] {
    return this.live(service, span).filter(
      (one) => this.knownFrom(this.#liveSince(one, span) ?? span.endMs) <= span.startMs,
    );
  }

  /** Whether it still runs at that time, and no later process has its id. */
  holdsItsId(one: ProcessRecord, atMs: number): boolean {
    if (one.stoppedMs !== undefined && one.stoppedMs <= atMs) return false;
    return !this.history.processes.some(
      ({ service, id, startedMs }) =>
        service === one.service && id === one.id && startedMs > one.startedMs && startedMs <= atMs,
    );
  }

  /** Whether its one registration, which its client never repeats, may have been lost with a disk. */
  mayBeForgotten({ way, reports, startedMs }: ProcessRecord, atMs: number): boolean {
    if (way !== "consul-http") return false;
    const wipes = this.history.faults
      .filter(({ wipes }) => wipes !== undefined)
      .map((wipe) => this.#untilKnown(wipe));
    const isLastCopyLost = (wipe: Span) =>
      overlap(wipe, { startMs: startedMs, endMs: atMs }) && this.isRebuilding(wipe);
    return reports.every((report) => this.mayBeLost(report)) || wipes.some(isLastCopyLost);
  }

  /** Whether all replicas have restarted, and need not have met since. */
  isRebuilding(span: Span): boolean {
    return this.history.faults.some(
      (fault) => fault.isTotal && overlap(this.#untilKnown(fault), span),
    );
  }

  /** Whether a replica has waited in vain for its peers since a restart. It cannot tell whether all are cut off, and serves what it has. */
  servesAlone(replica: string, span: Span): boolean {
    return this.history.faults.some(
      (fault) =>
        (fault.wipes === replica || fault.restarts?.includes(replica) === true) &&
        span.endMs >= fault.endMs + WAITS_FOR_PEERS_MS &&
        overlap(this.#untilKnown(fault), span),
    );
  }

  #untilKnown({ startMs, endMs }: Span): Span {
    return { startMs, endMs: this.knownFrom(endMs) };
  }

  #liveSince(one: ProcessRecord, span: Span): number | undefined {
    if (one.readyMs === undefined || one.readyMs > span.startMs) return undefined;
    if (!this.holdsItsId(one, span.endMs) || this.mayBeForgotten(one, span.endMs)) return undefined;
    return one.leaseMs === undefined ? one.readyMs : reportingSince(one, one.leaseMs, span);
  }
}

/** The start of the unbroken series of confirmed reports that covers the span. */
function reportingSince({ reports }: ProcessRecord, leaseMs: number, span: Span) {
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

/** Whether they have a moment in common. */
export function overlap(a: Span, b: Span): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}

/** For people. */
export function nameOf({ id, port }: ProcessRecord): string {
  return `${id} (port ${port})`;
}
