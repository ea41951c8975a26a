import type { Random } from "../core/random.ts";
import type { Clock } from "../timing/clock.ts";
import type { StreamCounts, StreamKind } from "./core/stream-shares.ts";

/**
 * The mean lifetime of a stream, randomized by ±50 %. Any imbalance of agents evens out in about an hour, and 10,000
 * agents cause two to four reconnects a second.
 */
export const STREAM_AGE_MS = 45 * 60_000;

/** The time over which a replica spreads the moves of its streams to a new replica. */
export const REBALANCE_WINDOW_MS = 10_000;

/** How long a stream may stay open after its agent was asked to move. The replica then ends the stream. */
export const STREAM_MOVE_TIMEOUT_MS = 5_000;

/** The slowest rate at which streams move, so that a few streams do not take all of `REBALANCE_WINDOW_MS`. */
const MOVES_PER_SECOND = 100;

/**
 * Younger streams are not moved, because they may not have had their first response. gRPC's xDS clients treat the end
 * of such a stream as a failure.
 */
const MIN_MOVED_AGE_MS = 2_000;

const SWEEP_MS = 1_000;

/**
 * How many times a partitioned replica sends the same client away quickly. A load balancer may return a client this
 * often by chance. After that, the client stays longer.
 */
const QUICK_VISITS = 3;

/** The longest a partitioned replica keeps a stream. With all replicas cut off, 10,000 agents reconnect at 40/s. */
const MAX_CUT_OFF_STAY_MS = 300_000;

/** The maximum number of clients whose reconnects are counted during a partition: three times the stream limit. */
const MAX_VISITORS = 120_000;

export interface MovableStream {
  /** Whether the stream is exempt from moves for age or balance. It still leaves a partitioned replica. */
  readonly isPinned?: boolean;
  /** @param moveTo the id of the replica that its client should try first; `""` for any */
  drain(retryAfterMs: number, reason: string, moveTo: string): void;
  /** Ends the stream with status OK. */
  end(): void;
}

interface TrackedStream {
  readonly kind: StreamKind;
  readonly isPinned: boolean;
  readonly client: string;
  readonly openedAtMs: number;
  moveTo: string;
  dueAtMs: number;
  reason: string;
  isAsked: boolean;
}

export interface StreamTurnoverOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The mean lifetime of a stream, randomized by ±50 %. Default: `STREAM_AGE_MS`. */
  readonly streamAgeMs?: number | undefined;
  /** Whether another replica exists. If not, streams are not moved. */
  readonly hasElsewhere: () => boolean;
}

/**
 * Asks streams to move to another replica when they are old, when a replica joins, and during a partition. Old xDS
 * streams are not moved: their clients pick the replica themselves, and each disconnect would delay drains.
 */
export class StreamTurnover {
  readonly #options: StreamTurnoverOptions;
  readonly #stays = new Map<MovableStream, TrackedStream>();
  readonly #counts = { watch: 0, attach: 0, xds: 0 };
  /** How often each client was drained since this replica was partitioned; `undefined` without a partition. */
  #visits: Map<string, number> | undefined;
  #cancelSweep: () => void;

  constructor(options: StreamTurnoverOptions) {
    this.#options = options;
    this.#cancelSweep = this.#scheduleSweep();
  }

  get counts(): StreamCounts {
    return { ...this.#counts };
  }

  /** @param client identifies the client across reconnects */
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
   * @param moves one target replica id per stream to move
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

  /** Sets the replicas that streams move to when this replica stops. @param moves one replica id per stream */
  setShutdownTargets(kind: StreamKind, moves: readonly string[]): void {
    let next = 0;
    for (const stay of this.#stays.values())
      if (stay.kind === kind) stay.moveTo = moves[next++] ?? "";
  }

  /** The replica that was chosen for a stream; `""` for none. */
  destinationOf(stream: MovableStream): string {
    return this.#stays.get(stream)?.moveTo ?? "";
  }

  /**
   * Starts or ends partition mode, in which every client is asked to move. A client with a single address is asked too,
   * as that address may be a load balancer. All replicas may be partitioned, so a returning client is served, and may
   * stay longer each time.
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

  #shorten(stay: TrackedStream): void {
    const { clock, random } = this.#options;
    const returns = Math.max(0, (this.#visits?.get(stay.client) ?? 0) - QUICK_VISITS + 1);
    const stayMs = Math.min(REBALANCE_WINDOW_MS * 2 ** returns, MAX_CUT_OFF_STAY_MS);
    const share = returns === 0 ? random() : 0.5 + random() / 2;
    stay.dueAtMs = Math.max(clock.nowMs() + share * stayMs, stay.openedAtMs + MIN_MOVED_AGE_MS);
    stay.reason = CUT_OFF;
    stay.moveTo = "";
  }

  #restart(stay: TrackedStream): void {
    stay.dueAtMs = this.#oldAtMs(stay);
    stay.moveTo = "";
    stay.reason = OLD;
  }

  #sentAway({ client }: TrackedStream): void {
    const visits = this.#visits;
    if (visits === undefined) return;
    if (visits.size >= MAX_VISITORS) visits.clear();
    visits.set(client, (visits.get(client) ?? 0) + 1);
  }

  #oldAtMs({ kind, isPinned }: Pick<TrackedStream, "kind" | "isPinned">): number {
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
        stay.dueAtMs = nowMs + STREAM_MOVE_TIMEOUT_MS;
        this.#sentAway(stay);
        stream.drain(0, stay.reason, stay.moveTo);
      } else this.#restart(stay);
    }
  }
}

const CUT_OFF = "this replica is cut off from the other replicas";
const REBALANCED = "streams are rebalanced across replicas";

const OLD = `the stream is old; ${REBALANCED}`;
