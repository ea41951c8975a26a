import { DISCONNECT_GRACE_MS } from "../discovery/core/drain-state/drain-barrier.ts";
import type { PeerContact } from "../registry/contact.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { ClusterMembers } from "./cluster-members.ts";
import { SUSPECT_AFTER_MS } from "./core/membership.ts";
import type { ReceivedPosition } from "./core/messages.ts";
import type { MemberView } from "./core/tracked-replica.ts";
import type { MissingReplica, MissingReplicas } from "./missing-replicas.ts";
import type { OwnChangePublisher } from "./own-changes.ts";

/**
 * How long a replica is partitioned before it redirects its clients. Detection adds 5 s, and closing the streams 10 s.
 * The total must stay below 30 s, the time for which a drain at another replica waits for those clients.
 */
const SENDS_AWAY_AFTER_MS = 8_000;

/** How long a reconnected peer needs to resend missed changes, such as the clients that moved to that peer. */
const SURE_AFTER_MS = 5_000;

/** An upper bound on the delay of a message from a replica that counts as reachable. */
const MAX_DELAY_MS = 60_000;

export interface ClusterContactOptions {
  readonly clock: Clock;
  readonly members: ClusterMembers;
  readonly own: OwnChangePublisher;
  /** Whether this replica has all records of the reachable replicas. */
  readonly hasReachableRecords: () => boolean;
  readonly missing: MissingReplicas;
  /** Whether the replicas elect a leader. */
  readonly hasWitness: boolean;
}

/** Tracks this replica's connectivity to the other replicas, based on their heartbeats. */
export class ClusterContact implements PeerContact {
  readonly #options: ClusterContactOptions;
  readonly #startedAtMs: number;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #inContactAtMs: number;
  #cutOffAtMs = Number.NEGATIVE_INFINITY;
  #missedAnyAtMs: number;
  #missedEverAtMs: number;
  #knewAllAtMs = Number.NEGATIVE_INFINITY;
  /** All local changes before this time have reached the other replicas. */
  #sharedUntilMs = Number.NEGATIVE_INFINITY;
  /** The next value of `#sharedUntilMs`, which applies once all peers have confirmed change `seq`. */
  #awaited: { readonly atMs: number; readonly seq: number } | undefined;

  constructor(options: ClusterContactOptions) {
    this.#options = options;
    const nowMs = options.clock.nowMs();
    this.#startedAtMs = nowMs;
    [this.#inContactAtMs, this.#missedAnyAtMs, this.#missedEverAtMs] = [nowMs, nowMs, nowMs];
  }

  get hasReachableRecords(): boolean {
    return this.#options.hasReachableRecords();
  }

  get isIsolated(): boolean {
    return this.#options.members.membership.isIsolated;
  }

  get hasSilentPeer(): boolean {
    return !this.#options.members.hearsAll;
  }

  get isCutOff(): boolean {
    return this.isIsolated || this.sendsClientsAway;
  }

  get mayBeApart(): boolean {
    const { clock, members, hasWitness } = this.#options;
    const isNew = clock.nowMs() - this.#startedAtMs < DISCONNECT_GRACE_MS;
    return hasWitness && isNew && !members.hearsAny && members.membership.witness !== "here";
  }

  get isOffline(): boolean {
    return this.isCutOff && this.#options.missing.isNoneInReach;
  }

  get cutOffMs(): number {
    return this.isCutOff ? Math.ceil(this.#options.clock.nowMs() - this.#inContactAtMs) : 0;
  }

  /** Whether contact with the peers has been lost, in either direction, for long enough to redirect clients. */
  get sendsClientsAway(): boolean {
    return this.#lookedAtMs - this.#inContactAtMs >= SENDS_AWAY_AFTER_MS;
  }

  get hearsAll(): boolean {
    return this.#isSure(this.#missedAnyAtMs) && !this.#missesAny();
  }

  get hearsEveryone(): boolean {
    return this.#isSure(this.#missedEverAtMs) && !this.#missesEver();
  }

  /** The maximum age of a registration that a peer may hold and this replica may lack. */
  get mayLackMs(): number {
    return this.#options.clock.nowMs() - this.#knewAllAtMs + MAX_DELAY_MS;
  }

  isShared(changedAtMs: number): boolean {
    return changedAtMs < this.#sharedUntilMs || this.#share() || changedAtMs < this.#sharedUntilMs;
  }

  /** Call every second, after the membership's tick. */
  tick(): void {
    const { clock, members, hasReachableRecords } = this.#options;
    const { membership } = members;
    const nowMs = clock.nowMs();
    this.#lookedAtMs = nowMs;
    if (!membership.isIsolated && !membership.isUnheard(nowMs)) this.#inContactAtMs = nowMs;
    else this.#cutOffAtMs = nowMs;
    if (!hasReachableRecords() || this.#missesAny()) this.#missedAnyAtMs = nowMs;
    if (!hasReachableRecords() || this.#missesEver()) this.#missedEverAtMs = nowMs;
    if (this.hearsEveryone) this.#knewAllAtMs = nowMs;
    this.#share();
  }

  /** Records a process pause, after which the last heartbeats are outdated. */
  paused(): void {
    this.#missedAnyAtMs = this.#options.clock.nowMs();
    this.#missedEverAtMs = this.#missedAnyAtMs;
  }

  #missesAny(): boolean {
    return this.#isOneSided() || this.#options.missing.list().some(({ mayServe }) => mayServe);
  }

  #missesEver(): boolean {
    return this.#isOneSided() || this.#options.missing.list().length > 0;
  }

  /** Whether this replica is cut off, or a live peer does not hear this replica and so cannot forward renewals. */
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

  /** Advances `#sharedUntilMs`. @returns whether the peers have received every local change */
  #share(): boolean {
    const { clock, members, own, hasReachableRecords } = this.#options;
    const nowMs = clock.nowMs();
    if (this.isCutOff || !hasReachableRecords() || members.membership.isUnheard(nowMs))
      return false;
    const others = members.membership.members(nowMs);
    if (nowMs - this.#startedAtMs < DISCONNECT_GRACE_MS && this.#mayNotKnowAll(others))
      return false;
    const seq = Math.min(...others.map((member) => this.#receivedBy(member)));
    const isAll = seq >= own.lastSeq;
    if (isAll || seq >= (this.#awaited?.seq ?? Number.POSITIVE_INFINITY)) {
      this.#sharedUntilMs = isAll ? nowMs : (this.#awaited?.atMs ?? this.#sharedUntilMs);
      this.#awaited = undefined;
    }
    if (!isAll) this.#awaited ??= { atMs: nowMs, seq: own.lastSeq };
    return isAll;
  }

  /** Whether a replica that has sent no heartbeat since this replica started may still have clients. */
  #mayNotKnowAll(others: readonly MemberView[]): boolean {
    const { members, missing } = this.#options;
    if (others.length === 0 && members.membership.witness !== "here") return true;
    // A replica known only through peers has no address to probe, and may be paused with its clients still connected.
    const mayHaveClients = ({ mayServe, address, silentMs }: MissingReplica): boolean =>
      mayServe || (address === "" && silentMs < DISCONNECT_GRACE_MS);
    return missing.list().some((one) => one.isUnmet && mayHaveClients(one));
  }

  /**
   * Returns the sequence number of the last local change that a peer confirmed. Returns Infinity if the peer is down or
   * redirected its clients long ago.
   */
  #receivedBy(member: MemberView): number {
    const { clock, members } = this.#options;
    const { origin, silentMs } = member;
    const ours = this.#positionAt(member);
    // How long the peer has not heard this replica. If the peer is silent too, use the length of that silence.
    const isCurrent = members.membership.hasRecentHeartbeat(origin.replicaId, clock.nowMs());
    const apartMs = Math.min(
      isCurrent ? (ours?.silentMs ?? 0) : silentMs,
      members.membership.lowerEpochAgeMs(origin.replicaId, clock.nowMs()),
    );
    const isApart = apartMs >= DISCONNECT_GRACE_MS && !this.#wasWithTheOthers(origin.replicaId);
    if (this.#options.missing.isDown(origin.replicaId) || isApart) return Number.POSITIVE_INFINITY;
    return ours?.epoch === this.#options.own.log.origin.epoch ? ours.seq : -1;
  }

  /** Whether this replica was recently partitioned while others still reached the peer, which then kept its clients. */
  #wasWithTheOthers(replicaId: string): boolean {
    const { clock, members } = this.#options;
    const nowMs = clock.nowMs();
    const hearsIt = ({ received, silentMs }: MemberView): boolean =>
      received.some(
        (one) => one.replicaId === replicaId && one.silentMs + silentMs < DISCONNECT_GRACE_MS,
      );
    return (
      nowMs - this.#cutOffAtMs < DISCONNECT_GRACE_MS &&
      members.membership.members(nowMs).some(hearsIt)
    );
  }
}
