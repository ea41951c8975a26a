import type { Log } from "../shared/log/log.ts";
import {
  clientsMissingAtPeers,
  isClientLoadUneven,
  meanClientCount,
  type PeerClientCount,
  planShutdownMoves,
  planSurplusMoves,
  STREAM_KINDS,
  type StreamKind,
} from "../shared/streams/core/stream-shares.ts";
import type { StreamTurnover } from "../shared/streams/stream-turnover.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { MemberView } from "./core/tracked-replica.ts";

/**
 * The pause after a round's last move request: 1 s each to close the stream, to reconnect and to send the next
 * heartbeat.
 */
const ROUND_PAUSE_MS = 3_000;

/**
 * The maximum number of moves per round until a round has succeeded. Clients may be unable to reach the target, or may
 * always return to this replica.
 */
const TRIAL_MOVES = 20;

/** A round fails if fewer than this fraction of moved clients reach their targets. Even random moves do better. */
const MIN_ARRIVED_SHARE = 0.1;

const MAX_FAILED_ROUNDS = 2;

/**
 * The maximum number of rounds. With three replicas, each round removes a third of the imbalance even if clients ignore
 * the suggested target.
 */
const MAX_ROUNDS = 8;

export interface RebalancerOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly turnover: StreamTurnover;
  readonly members: () => readonly MemberView[];
  /** Whether this replica is settled and in contact with its peers. */
  readonly isServing: () => boolean;
}

interface RebalanceProgress {
  nextAtMs: number;
  rounds: number;
  failedRounds: number;
  /** The highest fair share of clients seen so far, because the current value is too low while clients reconnect. */
  share: number;
  /** The number of clients asked to move in the last round, and the peers' shortfall before that round. */
  last: { readonly asked: number; readonly shortfall: number } | undefined;
}

/**
 * Gives a replica that starts or reconnects its share of the clients. Heartbeats carry the client counts, and replicas
 * with a surplus redirect clients in rounds, until the counts are even or moves stop helping.
 */
export class Rebalancer {
  readonly #options: RebalancerOptions;
  readonly #efforts = new Map<StreamKind, RebalanceProgress>();
  /** The replicas that could accept clients at the last tick, as `replicaId/epoch`. */
  #known: ReadonlySet<string> = new Set();

  constructor(options: RebalancerOptions) {
    this.#options = options;
  }

  tick(): void {
    const { clock, members, isServing } = this.#options;
    const takers = (isServing() ? members() : []).filter(
      (one) => one.flags.isSettled && takesClients(one),
    );
    const runs = takers.map(({ origin }) => `${origin.replicaId}/${origin.epoch}`);
    if (runs.some((run) => !this.#known.has(run))) this.#begin();
    this.#known = new Set(runs);
    for (const [kind, effort] of this.#efforts) {
      if (clock.nowMs() < effort.nextAtMs) continue;
      if (!this.#round(kind, effort, countsOf(takers, kind))) this.#efforts.delete(kind);
    }
  }

  /** Assigns each client a target replica before shutdown, so that clients need not be rebalanced afterwards. */
  planFarewell(): void {
    const { members, turnover } = this.#options;
    this.#efforts.clear();
    // Include unsettled replicas: during a rolling restart, a replica may have settled since its last heartbeat.
    const takers = members().filter(takesClients);
    for (const kind of STREAM_KINDS) {
      turnover.setShutdownTargets(
        kind,
        planShutdownMoves(turnover.counts[kind], countsOf(takers, kind)),
      );
    }
  }

  #begin(): void {
    for (const kind of STREAM_KINDS) {
      // Do not cut short the pause after the last round, because reconnecting clients are counted by no replica.
      const nextAtMs = this.#efforts.get(kind)?.nextAtMs ?? 0;
      this.#efforts.set(kind, { nextAtMs, rounds: 0, failedRounds: 0, share: 0, last: undefined });
    }
  }

  /** @returns whether another round may be needed. */
  #round(kind: StreamKind, effort: RebalanceProgress, others: readonly PeerClientCount[]): boolean {
    const { clock, log, turnover } = this.#options;
    const own = turnover.counts[kind];
    if (!isClientLoadUneven(own, others)) return false;
    const { last } = effort;
    const lacking = clientsMissingAtPeers(own, others);
    const hasHelped =
      last !== undefined && last.shortfall - lacking >= MIN_ARRIVED_SHARE * last.asked;
    if (last !== undefined) effort.failedRounds = hasHelped ? 0 : effort.failedRounds + 1;
    if (effort.failedRounds >= MAX_FAILED_ROUNDS) {
      log.info({ kind, own, others }, NO_PROGRESS);
      return false;
    }
    effort.share = Math.max(effort.share, Math.ceil(meanClientCount(own, others)));
    const surplus = own - effort.share;
    const moves = planSurplusMoves(
      own,
      others,
      hasHelped ? surplus : Math.min(surplus, TRIAL_MOVES),
    );
    const { asked, withinMs } = turnover.move(kind, moves);
    if (asked > 0)
      log.info({ kind, own, moved: asked }, "sending clients to replicas that have fewer");
    effort.last = asked > 0 ? { asked, shortfall: lacking } : undefined;
    effort.nextAtMs = clock.nowMs() + withinMs + ROUND_PAUSE_MS;
    return ++effort.rounds < MAX_ROUNDS;
  }
}

const NO_PROGRESS =
  "clients that were sent to replicas with fewer did not arrive there, so the others stay: can they reach those replicas?";

function takesClients({ state, flags, address }: MemberView): boolean {
  const isServing = state === "alive" && !flags.isLeaving && !flags.isIsolated;
  return isServing && address !== "";
}

function countsOf(members: readonly MemberView[], kind: StreamKind): PeerClientCount[] {
  return members.map(({ origin, streams }) => ({
    replicaId: origin.replicaId,
    count: streams?.[kind] ?? 0,
  }));
}
