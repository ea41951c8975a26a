import { DEFAULT_RETENTION_MS } from "../../registry/core/retention.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";
import type { ReplicaState } from "../../shared/core/replica-state.ts";
import { adopterOf } from "./adopter.ts";
import type { Heartbeat, ReplicaControlMessage } from "./messages.ts";
import { ReplicaHealthScore } from "./own-health.ts";
import { hears, type MemberView, TrackedReplica } from "./tracked-replica.ts";

/** The silence after which a replica is suspect: five lost heartbeats. */
export const SUSPECT_AFTER_MS = 5_000;
/** The silence after which a replica is declared dead. Equals an instance's default lease. */
export const DEAD_AFTER_MS = 15_000;
export const MEMBERSHIP_TICK_MS = 1_000;

/** A longer gap between two ticks means that this process was paused. */
const PAUSED_AFTER_MS = 2 * MEMBERSHIP_TICK_MS;

/**
 * How long a replica assumes that it is partitioned when most peers fall silent at once. After this time with a working
 * bus, the peers are declared dead, unless they have the JetStream quorum. Their instances are still probed before
 * removal.
 */
const MAX_ISOLATION_MS = 5 * 60_000;

export const FORGET_REPLICA_AFTER_MS = 24 * 3_600_000;

/** Another process with our id counts as running until four of its heartbeats are missing. */
const TWIN_AFTER_MS = 4_000;

/** The limit on tracked replicas, above any real cluster size. Further replica ids are ignored as noise. */
const MAX_MEMBERS = 1_000;

/**
 * - `joined`: a new or previously dead replica appeared. `restarted`: a known replica has a new epoch.
 * - `suspect`: a replica's heartbeats are overdue. `alive`: its heartbeats have resumed.
 * - `dead`: a replica was silent for too long; its records are orphaned. `left`: it shut down gracefully.
 * - `fenced`: another process has our id and a higher epoch; stop serving at once.
 * - `duplicate`: another process has our id and a lower epoch; that process will stop.
 * - `isolated`: too few replicas are reachable to declare others dead. `connected`: isolation has ended.
 * - `paused`: this process was paused; all failure timers must be reset.
 * - `stale`: isolation lasted so long that peers' records must be reloaded before they are served.
 */
export type MembershipChange =
  | {
      readonly kind: "joined" | "restarted" | "suspect" | "alive" | "dead" | "left";
      readonly member: ReplicaRun;
    }
  | { readonly kind: "fenced" | "duplicate"; readonly epoch: number }
  | { readonly kind: "isolated" | "connected" | "stale" }
  | { readonly kind: "paused"; readonly forMs: number };

/**
 * The location of JetStream's quorum. `here`: the leader is this replica or a reachable peer. `elsewhere`: this side of
 * NATS has no quorum, or the leader is unreachable. `unknown`: no leader exists, as without JetStream.
 */
export type QuorumLocation = "here" | "elsewhere" | "unknown";

/**
 * Failure detection by heartbeats. No replica is declared dead while this one is cut off, was just paused, or
 * receives heartbeats from less than half of the others.
 */
export class Membership {
  readonly health = new ReplicaHealthScore();
  #self: ReplicaRun;
  readonly #members = new Map<string, TrackedReplica>();
  #isBusConnected = true;
  #isIsolated = false;
  /** Where JetStream's quorum is. The caller sets this before each `tick`. */
  witness: QuorumLocation = "unknown";
  /** The number of peers from the previous run, set before each `tick`. They count as silent until any peer appears. */
  unmetCount = 0;
  /** Whether this run has ever received a peer's heartbeat, or been in the JetStream leader's partition. */
  #hasMetCluster = false;
  /** The last time at which at least half of the peers were reachable. */
  #majorityHeardMs = 0;
  #lastTickMs: number;
  /** The longest pause since the last regular tick. Until the next one, the process may be reading that pause's backlog. */
  #pauseMs = 0;
  /** The last time at which this replica was not isolated. */
  #contactMs: number;
  /** Another process with our id, and the time of its last heartbeat. */
  #twin: { readonly epoch: number; readonly heardMs: number } | undefined;

  /** The isolation time after which peers may have dropped the tombstones of removals that this replica missed. */
  readonly #staleAfterMs: number;

  constructor(self: ReplicaRun, nowMs: number, retentionMs = DEFAULT_RETENTION_MS) {
    this.#staleAfterMs = retentionMs / 2;
    this.#self = self;
    this.#lastTickMs = nowMs;
    this.#contactMs = nowMs;
    this.#majorityHeardMs = nowMs;
  }

  /** Whether this replica is cut off from the cluster. An isolated replica declares no peer dead. */
  get isIsolated(): boolean {
    return this.#isIsolated;
  }

  /** Whether another process uses our id: `duplicate` if that process is older, `fenced` if it is newer. */
  identity(nowMs: number): "sole" | "duplicate" | "fenced" {
    const twin = this.#twin;
    if (twin === undefined || nowMs - twin.heardMs > TWIN_AFTER_MS) return "sole";
    return twin.epoch > this.#self.epoch ? "fenced" : "duplicate";
  }

  /** All other known replicas, in no particular order. */
  members(nowMs: number): MemberView[] {
    return [...this.#members.values()].map((member) => member.view(nowMs));
  }

  setOwnEpoch(epoch: number): void {
    this.#self = { ...this.#self, epoch };
  }

  /** `undefined` for a replica that never sent a heartbeat. */
  stateOf(replicaId: string): ReplicaState | undefined {
    return this.#members.get(replicaId)?.state;
  }

  /**
   * Whether the replica's last heartbeat still describes it. A short `silentMs` does not show that, because a pause or a
   * reconnect resets it.
   */
  hasRecentHeartbeat(replicaId: string, nowMs: number): boolean {
    const member = this.#members.get(replicaId);
    return member !== undefined && member.heartbeatAgeMs(nowMs) < SUSPECT_AFTER_MS;
  }

  /** The time since a run of the replica with a lower epoch, whose heartbeats are ignored, last heard this replica. */
  lowerEpochAgeMs(replicaId: string, nowMs: number): number {
    return this.#members.get(replicaId)?.lowerEpochAgeMs(nowMs) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Returns the length of a pause that has just ended and during which peers may have acted, or 0. The pause counts
   * before `tick` has noticed it, because a resumed process may read its sockets first.
   */
  recentPauseMs(nowMs: number): number {
    if (this.#members.size === 0) return 0;
    const gapMs = nowMs - this.#lastTickMs;
    return Math.max(gapMs > PAUSED_AFTER_MS ? gapMs : 0, this.#pauseMs);
  }

  /** The live replicas, this one included. */
  liveIds(): string[] {
    const others = [...this.#members.values()].filter(({ isLive }) => isLive);
    return [this.#self.replicaId, ...others.map(({ origin }) => origin.replicaId)];
  }

  /**
   * Whether this replica takes over the record that `formerId` held under this key.
   * @param formerId never chosen as the adopter, because a restarted replica has lost its old records
   */
  isAdopter(key: string, formerId: string): boolean {
    const others = this.liveIds().filter((id) => id !== formerId);
    return adopterOf(key, others) === this.#self.replicaId;
  }

  /** @param wallMs this replica's wall clock, used to compute the sender's clock offset */
  handleHeartbeat(heartbeat: Heartbeat, nowMs: number, wallMs: number): MembershipChange[] {
    const { origin } = heartbeat;
    if (origin.replicaId === this.#self.replicaId) return this.#heardTwin(origin.epoch, nowMs);
    const member = this.#members.get(origin.replicaId);
    if (member !== undefined) {
      const kind = member.recordHeartbeat(heartbeat, nowMs, wallMs);
      member.measureRoundTrip(heartbeat, this.#self, nowMs);
      if (
        heartbeat.origin.epoch < member.origin.epoch &&
        hears(heartbeat, this.#self, SUSPECT_AFTER_MS)
      )
        member.recordLowerEpoch(nowMs);
      return kind === undefined ? [] : [{ kind, member: origin }];
    }
    if (this.#members.size >= MAX_MEMBERS) return [];
    const joined = new TrackedReplica(heartbeat, nowMs, wallMs);
    joined.measureRoundTrip(heartbeat, this.#self, nowMs);
    this.#members.set(origin.replicaId, joined);
    return [{ kind: "joined", member: origin }];
  }

  /** Handles a peer's leave message, which the peer sends after its clients have moved to other replicas. */
  handleLeave({ origin }: ReplicaControlMessage): MembershipChange[] {
    const member = this.#members.get(origin.replicaId);
    if (member?.leave(origin.epoch) !== true) return [];
    return [{ kind: "left", member: origin }];
  }

  /** The bus connection was lost or restored. A reconnect resets all failure timers. */
  busChanged(isConnected: boolean, nowMs: number): MembershipChange[] {
    if (isConnected) {
      this.health.reconnected();
      this.#rearm(nowMs);
    }
    this.#isBusConnected = isConnected;
    return this.#checkIsolation(nowMs);
  }

  /** To be called each second, after all messages waiting on the bus were handled. */
  tick(nowMs: number): MembershipChange[] {
    const lateMs = nowMs - this.#lastTickMs - MEMBERSHIP_TICK_MS;
    const changes: MembershipChange[] = [];
    this.#lastTickMs = nowMs;
    this.health.recordLag(lateMs);
    if (this.isUnheard(nowMs)) this.health.recordLostHeartbeats();
    this.health.tick();
    if (lateMs > PAUSED_AFTER_MS - MEMBERSHIP_TICK_MS) {
      this.#rearm(nowMs);
      this.#pauseMs = Math.max(this.#pauseMs, lateMs + MEMBERSHIP_TICK_MS);
      changes.push({ kind: "paused", forMs: lateMs });
    } else this.#pauseMs = 0;
    changes.push(...this.#checkIsolation(nowMs), ...this.#checkMembers(nowMs));
    return changes;
  }

  #heardTwin(epoch: number, nowMs: number): MembershipChange[] {
    if (epoch === this.#self.epoch) return [];
    this.#twin = { epoch, heardMs: nowMs };
    return [{ kind: epoch > this.#self.epoch ? "fenced" : "duplicate", epoch }];
  }

  /** True when other replicas are reachable and all of them report that they do not receive our heartbeats. */
  isUnheard(nowMs: number): boolean {
    let isUnheard = false;
    for (const member of this.#members.values()) {
      if (!member.isLive || member.silentMs(nowMs) >= SUSPECT_AFTER_MS) continue;
      if (member.hears(this.#self, SUSPECT_AFTER_MS)) return false;
      isUnheard = true;
    }
    return isUnheard;
  }

  #rearm(nowMs: number): void {
    for (const member of this.#members.values()) member.rearm(nowMs);
  }

  #findsIsolated(nowMs: number): boolean {
    const live = [...this.#members.values()].filter(({ isLive }) => isLive);
    const limit = SUSPECT_AFTER_MS * this.health.patience;
    const silent = live.filter((member) => member.silentMs(nowMs) >= limit);
    const unmet = this.#members.size === 0 ? this.unmetCount : 0;
    const [liveCount, silentCount] = [live.length + unmet, silent.length + unmet];
    const isMostSilent = this.#isBusConnected && silentCount * 2 > liveCount;
    if (!isMostSilent) this.#majorityHeardMs = nowMs;
    // The side with the leader wins an even split: a leader without a quorum steps down within `DEAD_AFTER_MS`.
    const hasWonTie = this.witness === "here" && silentCount * 2 === liveCount + 1;
    const doubtMs = hasWonTie ? DEAD_AFTER_MS : MAX_ISOLATION_MS;
    const isElsewhere = this.witness === "elsewhere";
    const isMinority = isMostSilent && (isElsewhere || nowMs - this.#majorityHeardMs < doubtMs);
    this.#hasMetCluster ||= this.#isBusConnected && (live.length > 0 || this.witness === "here");
    return !this.#isBusConnected || isMinority || (!this.#hasMetCluster && isElsewhere);
  }

  #checkIsolation(nowMs: number): MembershipChange[] {
    const changes: MembershipChange[] = [];
    const isIsolated = this.#findsIsolated(nowMs);
    if (isIsolated !== this.#isIsolated) {
      this.#isIsolated = isIsolated;
      changes.push({ kind: isIsolated ? "isolated" : "connected" });
    }
    if (!isIsolated) {
      if (nowMs - this.#contactMs > this.#staleAfterMs) changes.push({ kind: "stale" });
      this.#contactMs = nowMs;
    }
    return changes;
  }

  #checkMembers(nowMs: number): MembershipChange[] {
    const changes: MembershipChange[] = [];
    const { patience } = this.health;
    for (const [id, member] of this.#members) {
      if (!member.isLive) {
        if (member.silentMs(nowMs) > FORGET_REPLICA_AFTER_MS) this.#members.delete(id);
        continue;
      }
      const silentMs = member.silentMs(nowMs);
      const { origin } = member;
      if (silentMs >= DEAD_AFTER_MS * patience && !this.#isIsolated) {
        member.state = "dead";
        changes.push({ kind: "dead", member: origin });
      } else if (silentMs >= SUSPECT_AFTER_MS * patience && member.state === "alive") {
        member.state = "suspect";
        changes.push({ kind: "suspect", member: origin });
      }
    }
    return changes;
  }
}
