import { LOST_AGENT_MS } from "../../../core/drains/drain-barrier.ts";
import { parseHostPort } from "../../../core/model/host-port.ts";
import { isLoopback } from "../../../core/model/loopback.ts";
import { type KnownReplica, knownReplicas } from "../../../core/replication/hearsay.ts";
import type { MemberView } from "../../../core/replication/member.ts";
import { SUSPECT_AFTER_MS } from "../../../core/replication/membership.ts";
import type { ReceivedPosition } from "../../../core/replication/messages.ts";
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
  readonly #startedAtMs: number;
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
    this.#startedAtMs = nowMs;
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

  /** Whether another replica is known to have no clients: it has said goodbye, or its port is closed. */
  isDown(replicaId: string): boolean {
    return (
      this.#options.members.membership.stateOf(replicaId) === "left" || this.#closed.has(replicaId)
    );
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
    const mayServe = (one: MemberView) => !isGivenUp(one) && !this.isDown(one.origin.replicaId);
    const isRelayed = this.#onlyOthersHear().some(({ silentMs }) => silentMs < SUSPECT_AFTER_MS);
    return isRelayed || this.#isOneSided() || this.#options.members.unheard().some(mayServe);
  }

  #missesEver(): boolean {
    // Hearsay does not say whether a replica has said goodbye.
    const isMentioned = this.#onlyOthersHear().some((one) => !isGivenUp(one));
    return isMentioned || this.#isOneSided() || this.#options.members.unheard().length > 0;
  }

  #onlyOthersHear(): KnownReplica[] {
    const { clock, members, own } = this.#options;
    const others = members.membership.members(clock.nowMs());
    const known = knownReplicas(others, own.log.origin.replicaId);
    return known.filter(({ state }) => state === "unheard");
  }

  /** A replica that does not hear this one passes no renewal on to it. */
  #isOneSided(): boolean {
    const { clock, members } = this.#options;
    const isDeaf = (member: MemberView): boolean =>
      member.state === "alive" &&
      member.silentMs < SUSPECT_AFTER_MS &&
      (this.#positionAt(member)?.silentMs ?? Number.POSITIVE_INFINITY) >= SUSPECT_AFTER_MS;
    return this.isCutOff || members.membership.members(clock.nowMs()).some(isDeaf);
  }

  #positionAt({ received }: MemberView): ReceivedPosition | undefined {
    const { replicaId } = this.#options.own.log.origin;
    return received.find((position) => position.replicaId === replicaId);
  }

  #isSure(missedAtMs: number): boolean {
    return this.#options.clock.nowMs() - missedAtMs >= SURE_AFTER_MS;
  }

  /** @returns whether the others have every change */
  #share(): boolean {
    const { clock, members, own, isSynced } = this.#options;
    const nowMs = clock.nowMs();
    if (this.isCutOff || !isSynced() || members.membership.isUnheard(nowMs)) return false;
    const others = members.membership.members(nowMs);
    if (nowMs - this.#startedAtMs < LOST_AGENT_MS && this.#mayNotKnowAll(others)) return false;
    const seq = Math.min(...others.map((member) => this.#receivedBy(member)));
    const isAll = seq >= own.lastSeq;
    if (isAll || seq >= (this.#awaited?.seq ?? Number.POSITIVE_INFINITY)) {
      this.#sharedUntilMs = isAll ? nowMs : (this.#awaited?.atMs ?? this.#sharedUntilMs);
      this.#awaited = undefined;
    }
    if (!isAll) this.#awaited ??= { atMs: nowMs, seq: own.lastSeq };
    return isAll;
  }

  /** Just after a start, a replica that has not been heard yet may still have its clients. */
  #mayNotKnowAll(others: readonly MemberView[]): boolean {
    if (others.length === 0) return this.#options.members.membership.witness !== "here";
    return this.#onlyOthersHear().some(({ silentMs }) => silentMs < LOST_AGENT_MS);
  }

  /** A replica that has long been out of contact with this one does not count: it has sent its clients away. */
  #receivedBy(member: MemberView): number {
    const { origin, silentMs } = member;
    const ours = this.#positionAt(member);
    const apartMs = Math.max(silentMs, ours?.silentMs ?? 0);
    if (this.isDown(origin.replicaId) || apartMs >= LOST_AGENT_MS) return Number.POSITIVE_INFINITY;
    return ours?.epoch === this.#options.own.log.origin.epoch ? ours.seq : -1;
  }
}
