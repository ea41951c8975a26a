import { LOST_AGENT_MS } from "../../../core/drains/drain-barrier.ts";
import { parseHostPort } from "../../../core/model/host-port.ts";
import { isLoopback } from "../../../core/model/loopback.ts";
import type { MemberView } from "../../../core/replication/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Prober, TcpProbeTarget } from "../../../ports/prober.ts";
import type { Contact } from "../contact.ts";
import { ClosedReplicas } from "./closed-replicas.ts";
import { type ClusterMembers, isGivenUp } from "./cluster-members.ts";
import type { OwnChanges } from "./own-changes.ts";

/**
 * Longer than a hiccup, and short enough: with the 5 s until silence is noticed and the 10 s in which
 * streams leave, agents have moved before a drain elsewhere stops waiting for those here, after 30 s.
 */
const SENDS_AWAY_AFTER_MS = 8_000;

/** A reconnected replica re-sends missed changes within this time, such as clients that moved to it. */
const SURE_AFTER_MS = 5_000;

/** No message of a replica that counts as heard takes this long. */
const MAX_DELAY_MS = 60_000;

export interface ClusterContactOptions {
  readonly clock: Clock;
  readonly members: ClusterMembers;
  readonly own: OwnChanges;
  /** Whether this replica has all records of those that it hears. */
  readonly isSynced: () => boolean;
  readonly prober: Prober<TcpProbeTarget> | undefined;
  /** All replicas run on this machine: loopback addresses can be probed. */
  readonly isOneMachine: () => boolean;
}

/** The contact of one replica with the others, by their heartbeats. */
export class ClusterContact implements Contact {
  readonly #options: ClusterContactOptions;
  readonly #closed: ClosedReplicas;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #inContactAtMs: number;
  #missedAnyAtMs: number;
  #missedEverAtMs: number;
  #knewAllAtMs = Number.NEGATIVE_INFINITY;
  /** Every change before this time has reached the others. */
  #sharedUntilMs = Number.NEGATIVE_INFINITY;
  /** The next such time, once the others have this change. */
  #awaited: { readonly atMs: number; readonly seq: number } | undefined;

  constructor(options: ClusterContactOptions) {
    this.#options = options;
    this.#closed = new ClosedReplicas(options.prober);
    const nowMs = options.clock.nowMs();
    [this.#inContactAtMs, this.#missedAnyAtMs, this.#missedEverAtMs] = [nowMs, nowMs, nowMs];
  }

  get isCutOff(): boolean {
    return this.#options.members.membership.isIsolated || this.sendsClientsAway;
  }

  /** It has not heard the others, or they have not heard it, for longer than a hiccup. */
  get sendsClientsAway(): boolean {
    return this.#lookedAtMs - this.#inContactAtMs >= SENDS_AWAY_AFTER_MS;
  }

  get hearsAll(): boolean {
    return this.#isSure(this.#missedAnyAtMs) && !this.#missesAny();
  }

  get hearsEveryone(): boolean {
    return this.#isSure(this.#missedEverAtMs) && !this.#missesEver();
  }

  /** The age up to which a registration at another replica may be unknown here. */
  get mayLackMs(): number {
    return this.#options.clock.nowMs() - this.#knewAllAtMs + MAX_DELAY_MS;
  }

  isShared(changedAtMs: number): boolean {
    return changedAtMs < this.#sharedUntilMs || this.#share() || changedAtMs < this.#sharedUntilMs;
  }

  /** To be called each second, after the membership's own. */
  tick(): void {
    const { clock, members, isSynced } = this.#options;
    const { membership } = members;
    const nowMs = clock.nowMs();
    this.#lookedAtMs = nowMs;
    if (!membership.isIsolated && !membership.isUnheard(nowMs)) this.#inContactAtMs = nowMs;
    this.#closed.probe(members.unheard().filter((one) => this.#mayProbe(one)));
    if (!isSynced() || this.#missesAny()) this.#missedAnyAtMs = nowMs;
    if (!isSynced() || this.#missesEver()) this.#missedEverAtMs = nowMs;
    if (this.hearsEveryone) this.#knewAllAtMs = nowMs;
    this.#share();
  }

  /** After a pause, what this replica last heard says nothing of the present. */
  paused(): void {
    this.#missedAnyAtMs = this.#options.clock.nowMs();
    this.#missedEverAtMs = this.#missedAnyAtMs;
  }

  stop(): void {
    this.#closed.stop();
  }

  #mayProbe(member: MemberView): boolean {
    const { address } = member;
    if (isGivenUp(member) || parseHostPort(address) === undefined) return false;
    return !isLoopback(address) || this.#options.isOneMachine();
  }

  #missesAny(): boolean {
    const mayServe = (one: MemberView) =>
      !isGivenUp(one) && !this.#closed.has(one.origin.replicaId);
    return this.isCutOff || this.#options.members.unheard().some(mayServe);
  }

  #missesEver(): boolean {
    return this.isCutOff || this.#options.members.unheard().length > 0;
  }

  #isSure(missedAtMs: number): boolean {
    return this.#options.clock.nowMs() - missedAtMs >= SURE_AFTER_MS;
  }

  /** @returns whether the others have every change */
  #share(): boolean {
    const { clock, members, own, isSynced } = this.#options;
    const nowMs = clock.nowMs();
    if (this.isCutOff || !isSynced() || members.membership.isUnheard(nowMs)) return false;
    const others = members.membership.members(nowMs).filter(({ state }) => state !== "left");
    const seq = this.#receivedByAll(others);
    const isAll = seq >= own.lastSeq;
    if (isAll || seq >= (this.#awaited?.seq ?? Number.POSITIVE_INFINITY)) {
      this.#sharedUntilMs = isAll ? nowMs : (this.#awaited?.atMs ?? this.#sharedUntilMs);
      this.#awaited = undefined;
    }
    if (!isAll) this.#awaited ??= { atMs: nowMs, seq: own.lastSeq };
    return isAll;
  }

  /** Replicas that have long been out of contact with this one do not count: they have sent their clients away. */
  #receivedByAll(others: readonly MemberView[]): number {
    const { replicaId, epoch } = this.#options.own.log.origin;
    const seqs = others.map(({ origin, silentMs, received }) => {
      const ours = received.find((position) => position.replicaId === replicaId);
      if (silentMs >= LOST_AGENT_MS || this.#closed.has(origin.replicaId))
        return Number.POSITIVE_INFINITY;
      if (ours === undefined) return -1;
      if (ours.silentMs >= LOST_AGENT_MS) return Number.POSITIVE_INFINITY;
      return ours.epoch === epoch ? ours.seq : -1;
    });
    return Math.min(...seqs);
  }
}
