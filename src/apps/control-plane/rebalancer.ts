import type { MemberView } from "../../core/replication/member.ts";
import {
  farewellMoves,
  isUneven,
  meanOf,
  STREAM_KINDS,
  type StreamKind,
  shortfall,
  surplusMoves,
  type Taker,
} from "../../core/replication/stream-shares.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { StreamTurnover } from "./stream-turnover.ts";

/** After the last client of a round was asked: a second each for the sweep, its reconnect and the next heartbeat. */
const ROUND_PAUSE_MS = 3_000;

/** Clients may be unable to reach the other replica, or always choose this one. Only this many are moved until some arrive. */
const TRIAL_MOVES = 20;

/** A round counts as failed when fewer of its clients arrive where they are needed. Clients that choose at random do better. */
const MIN_ARRIVED_SHARE = 0.1;

const MAX_FAILED_ROUNDS = 2;

/** Clients that cannot be told where to go close a third of the gap in each round, when there are three replicas. */
const MAX_ROUNDS = 8;

export interface RebalancerOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly turnover: StreamTurnover;
  readonly members: () => readonly MemberView[];
  /** Whether this replica is settled, and hears the others. */
  readonly isServing: () => boolean;
}

/** The progress of spreading one kind of clients. */
interface Effort {
  nextAtMs: number;
  rounds: number;
  failedRounds: number;
  /** The highest share seen. Clients on their way are counted nowhere, which would make it seem smaller. */
  share: number;
  /** How many were asked in the last round, and how many the others lacked before it. */
  last: { readonly asked: number; readonly shortfall: number } | undefined;
}

/**
 * Gives a replica that starts, or can be reached again, its share of the clients. Heartbeats say how many each replica has;
 * those with too many send the rest away, in rounds, until the counts are even or moving clients does not help.
 */
export class Rebalancer {
  readonly #options: RebalancerOptions;
  readonly #efforts = new Map<StreamKind, Effort>();
  /** The runs of the replicas that could take clients at the last tick. */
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

  /** Chooses the replicas for all clients, before this one stops: a second move of each would be needed otherwise. */
  planFarewell(): void {
    const { members, turnover } = this.#options;
    this.#efforts.clear();
    // Unsettled ones too: in a rolling restart, the heartbeat that says otherwise may still be on its way.
    const takers = members().filter(takesClients);
    // All clients would go to the replicas that report their counts.
    if (members().some(({ state, streams }) => state === "alive" && streams === undefined)) return;
    for (const kind of STREAM_KINDS) {
      turnover.direct(kind, farewellMoves(turnover.counts[kind], countsOf(takers, kind)));
    }
  }

  #begin(): void {
    for (const kind of STREAM_KINDS) {
      // Clients that are on their way would be counted nowhere.
      const nextAtMs = this.#efforts.get(kind)?.nextAtMs ?? 0;
      this.#efforts.set(kind, { nextAtMs, rounds: 0, failedRounds: 0, share: 0, last: undefined });
    }
  }

  /** @returns whether another round may be needed. */
  #round(kind: StreamKind, effort: Effort, others: readonly Taker[]): boolean {
    const { clock, log, turnover } = this.#options;
    const own = turnover.counts[kind];
    if (!isUneven(own, others)) return false;
    const { last } = effort;
    const lacking = shortfall(own, others);
    const hasHelped =
      last !== undefined && last.shortfall - lacking >= MIN_ARRIVED_SHARE * last.asked;
    if (last !== undefined) effort.failedRounds = hasHelped ? 0 : effort.failedRounds + 1;
    if (effort.failedRounds >= MAX_FAILED_ROUNDS) {
      log.info({ kind, own, others }, NO_PROGRESS);
      return false;
    }
    effort.share = Math.max(effort.share, Math.ceil(meanOf(own, others)));
    const surplus = own - effort.share;
    const moves = surplusMoves(own, others, hasHelped ? surplus : Math.min(surplus, TRIAL_MOVES));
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

function takesClients({ state, flags, address, streams }: MemberView): boolean {
  const isServing = state === "alive" && !flags.isLeaving && !flags.isIsolated;
  return isServing && address !== "" && streams !== undefined;
}

function countsOf(members: readonly MemberView[], kind: StreamKind): Taker[] {
  return members.map(({ origin, streams }) => ({
    replicaId: origin.replicaId,
    count: streams?.[kind] ?? 0,
  }));
}
