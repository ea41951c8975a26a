import type { Random } from "../../core/model/random.ts";
import type { StreamCounts, StreamKind } from "../../core/replication/stream-shares.ts";
import type { Clock } from "../../ports/clock.ts";

/**
 * Mean age of streams; each lives half of it more or less. After about an hour agents are spread evenly
 * again whatever happened, and 10,000 of them cost two or four reconnects a second.
 */
export const STREAM_AGE_MS = 45 * 60_000;

/** Streams move to a replica that joined within this time, not all at once. */
export const REBALANCE_WINDOW_MS = 10_000;

/** A stream that is still open this long after its agent was asked to leave is ended. */
export const LEAVE_WITHIN_MS = 5_000;

/** Fewer streams than fit into that window at this rate move sooner. */
const MOVES_PER_SECOND = 100;

/** A younger stream may not have its first answer, and gRPC's xDS clients take its end for a failure then. */
const MIN_MOVED_AGE_MS = 2_000;

const SWEEP_MS = 1_000;

/** Behind one address, a client comes back to a replica that is cut off by chance. More often, it has found no better one. */
const QUICK_VISITS = 3;

/** While all replicas are cut off, 10,000 agents then cost some 40 reconnects a second. */
const MAX_CUT_OFF_STAY_MS = 300_000;

/** Three times the streams that a replica takes. */
const MAX_VISITORS = 120_000;

/** A stream that can be asked to move to another replica. */
export interface MovableStream {
  /** A pinned stream is never moved for its age or for balance, but still leaves a partitioned replica. */
  readonly isPinned?: boolean;
  /** @param moveTo the id of the replica that its client should try first; `""` for any */
  drain(retryAfterMs: number, reason: string, moveTo: string): void;
  /** Ends it with status OK. */
  end(): void;
}

interface Stay {
  readonly kind: StreamKind;
  readonly isPinned: boolean;
  readonly client: string;
  readonly openedAtMs: number;
  moveTo: string;
  dueAtMs: number;
  reason: string;
  isAsked: boolean;
}

export interface TurnoverOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Mean age of streams, varied by half. Default: `STREAM_AGE_MS`. */
  readonly streamAgeMs?: number | undefined;
  /** Whether there is another replica; without one streams stay. */
  readonly hasElsewhere: () => boolean;
}

/**
 * Asks streams to move to another replica: each when it is old, some when a replica joins, and all while this one is cut off.
 * Clients of xDS never move for their age: they choose their replica themselves, and a drain waits for each one that left.
 */
export class StreamTurnover {
  readonly #options: TurnoverOptions;
  readonly #stays = new Map<MovableStream, Stay>();
  readonly #counts = { watch: 0, attach: 0, xds: 0 };
  /** How often each client was sent away since this replica was cut off; `undefined` while it is not. */
  #visits: Map<string, number> | undefined;
  #cancelSweep: () => void;

  constructor(options: TurnoverOptions) {
    this.#options = options;
    this.#cancelSweep = this.#scheduleSweep();
  }

  get counts(): StreamCounts {
    return { ...this.#counts };
  }

  /** @param client the same when it connects again */
  opened(stream: MovableStream, kind: StreamKind, client = ""): void {
    this.closed(stream);
    const { isPinned = false } = stream;
    const times = {
      openedAtMs: this.#options.clock.nowMs(),
      dueAtMs: this.#oldAtMs({ kind, isPinned }),
    };
    const stay = {
      kind,
      isPinned,
      client: `${kind} ${client}`,
      ...times,
      moveTo: "",
      reason: OLD,
      isAsked: false,
    };
    this.#stays.set(stream, stay);
    if (this.#visits !== undefined) this.#shorten(stay);
    this.#counts[kind]++;
  }

  closed(stream: MovableStream): void {
    const stay = this.#stays.get(stream);
    if (stay !== undefined) this.#counts[stay.kind]--;
    this.#stays.delete(stream);
  }

  /**
   * Asks randomly chosen streams to move, within 10 s.
   * @param moves a replica's id for each of them
   */
  move(kind: StreamKind, moves: readonly string[]): { asked: number; withinMs: number } {
    const { clock, random } = this.#options;
    const nowMs = clock.nowMs();
    const withinMs = Math.min(REBALANCE_WINDOW_MS, (1_000 * moves.length) / MOVES_PER_SECOND);
    const stays = [...this.#stays.values()].filter(
      (stay) =>
        stay.kind === kind &&
        !stay.isPinned &&
        !stay.isAsked &&
        nowMs - stay.openedAtMs >= MIN_MOVED_AGE_MS,
    );
    let asked = 0;
    for (const [i, stay] of stays.entries()) {
      // Selection sampling. Source: Knuth, TAOCP 3.4.2, algorithm S.
      if (random() * (stays.length - i) >= moves.length - asked) continue;
      stay.dueAtMs = Math.min(stay.dueAtMs, nowMs + random() * withinMs);
      stay.reason = REBALANCED;
      stay.moveTo = moves[asked++] ?? "";
    }
    return { asked, withinMs };
  }

  /** Sets where streams should go when this replica stops. @param moves a replica's id for each of them */
  direct(kind: StreamKind, moves: readonly string[]): void {
    let next = 0;
    for (const stay of this.#stays.values())
      if (stay.kind === kind) stay.moveTo = moves[next++] ?? "";
  }

  /** The replica that was chosen for a stream; `""` for none. */
  destinationOf(stream: MovableStream): string {
    return this.#stays.get(stream)?.moveTo ?? "";
  }

  /**
   * Asks a random share of the Watch streams and Attach sessions to leave within 10 s.
   *
   * @param share 0..1; 1/n of all streams for a replica that joined as one of n
   * @param reason for the agents' logs
   * @param moveTo the id of the replica that they should try first; `""` for any
   * @returns how many streams were chosen
   */
  rebalance(share: number, reason = REBALANCED, moveTo = ""): number {
    const { clock, random } = this.#options;
    let chosen = 0;
    for (const stay of this.#stays.values()) {
      if (stay.kind === "xds" || stay.isPinned || stay.isAsked || random() >= share) continue;
      const dueAtMs = clock.nowMs() + random() * REBALANCE_WINDOW_MS;
      stay.dueAtMs = Math.min(stay.dueAtMs, dueAtMs);
      stay.reason = reason;
      stay.moveTo = moveTo;
      chosen++;
    }
    return chosen;
  }

  /**
   * A replica that is cut off sends every client away, also one that knows no other address: a load balancer may stand
   * behind it. It cannot tell whether the others are better off, so it serves on, and keeps those longer that come back.
   */
  setCutOff(isCutOff: boolean): void {
    if (isCutOff === (this.#visits !== undefined)) return;
    this.#visits = isCutOff ? new Map() : undefined;
    for (const stay of this.#stays.values()) {
      if (stay.isAsked) continue;
      if (isCutOff) this.#shorten(stay);
      else this.#restart(stay);
    }
  }

  stop(): void {
    this.#cancelSweep();
  }

  #shorten(stay: Stay): void {
    const { clock, random } = this.#options;
    const returns = Math.max(0, (this.#visits?.get(stay.client) ?? 0) - QUICK_VISITS + 1);
    const stayMs = Math.min(REBALANCE_WINDOW_MS * 2 ** returns, MAX_CUT_OFF_STAY_MS);
    const share = returns === 0 ? random() : 0.5 + random() / 2;
    stay.dueAtMs = Math.max(clock.nowMs() + share * stayMs, stay.openedAtMs + MIN_MOVED_AGE_MS);
    stay.reason = CUT_OFF;
    stay.moveTo = "";
  }

  #restart(stay: Stay): void {
    stay.dueAtMs = this.#oldAtMs(stay);
    stay.moveTo = "";
    stay.reason = OLD;
  }

  #sentAway({ client }: Stay): void {
    const visits = this.#visits;
    if (visits === undefined) return;
    if (visits.size >= MAX_VISITORS) visits.clear();
    visits.set(client, (visits.get(client) ?? 0) + 1);
  }

  #oldAtMs({ kind, isPinned }: Pick<Stay, "kind" | "isPinned">): number {
    if (kind === "xds" || isPinned) return Number.POSITIVE_INFINITY;
    const { clock, random, streamAgeMs = STREAM_AGE_MS } = this.#options;
    return clock.nowMs() + streamAgeMs * (0.5 + random());
  }

  #scheduleSweep(): () => void {
    return this.#options.clock.after(SWEEP_MS, () => {
      this.#sweep(this.#options.clock.nowMs());
      this.#cancelSweep = this.#scheduleSweep();
    });
  }

  #sweep(nowMs: number): void {
    const hasElsewhere = this.#visits !== undefined || this.#options.hasElsewhere();
    for (const [stream, stay] of this.#stays) {
      if (stay.dueAtMs > nowMs) continue;
      if (stay.isAsked) {
        this.closed(stream);
        stream.end();
      } else if (hasElsewhere) {
        stay.isAsked = true;
        stay.dueAtMs = nowMs + LEAVE_WITHIN_MS;
        this.#sentAway(stay);
        stream.drain(0, stay.reason, stay.moveTo);
      } else this.#restart(stay);
    }
  }
}

const CUT_OFF = "this replica is cut off from the other replicas";
const REBALANCED = "streams are rebalanced across replicas";

const OLD = `the stream is old; ${REBALANCED}`;
