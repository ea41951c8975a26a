import type { Origin } from "../model/origin.ts";
import type { ReplicaState } from "../model/replica-state.ts";
import { DEFAULT_RETENTION_MS } from "../registry/retention.ts";
import { adopterOf } from "./adopter.ts";
import { Member, type MemberView } from "./member.ts";
import type { Control, Heartbeat } from "./messages.ts";
import { OwnHealth } from "./own-health.ts";

/** Five lost heartbeats. */
export const SUSPECT_AFTER_MS = 5_000;
/** The same as an instance's default lease. */
export const DEAD_AFTER_MS = 15_000;
/** How often `tick` is called. */
export const MEMBERSHIP_TICK_MS = 1_000;

/** A longer gap between two ticks means that this process was paused. */
const PAUSED_AFTER_MS = 2 * MEMBERSHIP_TICK_MS;

/**
 * When most other replicas fall silent at once, this one is probably cut off. When that lasts for five minutes
 * with a working bus, they are taken for dead, unless the witness knows better. In either case their instances end only by evidence.
 */
const MAX_ISOLATION_MS = 5 * 60_000;

/** Replicas that are gone for this long are dropped from the list. */
export const FORGET_AFTER_MS = 24 * 3_600_000;

/** Another process with our id counts as running until four of its heartbeats are missing. */
const TWIN_AFTER_MS = 4_000;

/** More replicas than any cluster has: further names are noise on the bus. */
const MAX_MEMBERS = 1_000;

/**
 * - `joined`: a new replica, or one that was dead. `restarted`: a known one with a new epoch.
 * - `suspect`: its heartbeats are overdue. `alive`: they arrive again.
 * - `dead`: silent for too long; its records are orphaned. `left`: it shut down in order.
 * - `fenced`: another process has our id and a higher epoch; stop serving at once.
 * - `duplicate`: another process has our id and a lower epoch; it will stop.
 * - `isolated`: too few replicas are reachable to declare others dead. `connected`: enough are again.
 * - `paused`: this process was paused; all failure timers must be reset.
 * - `stale`: isolated for so long that the records of others must be loaded again before they are served.
 */
export type MembershipChange =
  | {
      readonly kind: "joined" | "restarted" | "suspect" | "alive" | "dead" | "left";
      readonly member: Origin;
    }
  | { readonly kind: "fenced" | "duplicate"; readonly epoch: number }
  | { readonly kind: "isolated" | "connected" | "stale" }
  | { readonly kind: "paused"; readonly forMs: number };

/**
 * What JetStream's quorum says. `here`: the leader is this replica, or one that it hears. `elsewhere`: there is no quorum
 * on this side of NATS, or the leader is not heard. `unknown`: there is no leader, as without JetStream.
 */
export type Witness = "here" | "elsewhere" | "unknown";

/**
 * Failure detection by heartbeats. No replica is declared dead while this one is cut off, was just paused, or
 * receives heartbeats from less than half of the others.
 */
export class Membership {
  readonly health = new OwnHealth();
  #self: Origin;
  readonly #members = new Map<string, Member>();
  #isBusConnected = true;
  #isIsolated = false;
  /** Set before each `tick`. */
  witness: Witness = "unknown";
  /** Likewise: replicas of the last run that may be serving. They count as silent until any replica is heard. */
  unmetCount = 0;
  /** Whether this run has heard another replica, or was on the side of the leader. */
  #hasMetCluster = false;
  /** When at least half of the others were last reachable. */
  #majorityHeardMs = 0;
  #lastTickMs: number;
  /** When this replica was last not isolated. */
  #contactMs: number;
  /** Another process with our id, and the time of its last heartbeat. */
  #twin: { readonly epoch: number; readonly heardMs: number } | undefined;

  /** After a longer isolation, this replica may have missed ends whose tombstones the others have dropped. */
  readonly #staleAfterMs: number;

  constructor(self: Origin, nowMs: number, retentionMs = DEFAULT_RETENTION_MS) {
    this.#staleAfterMs = retentionMs / 2;
    this.#self = self;
    this.#lastTickMs = nowMs;
    this.#contactMs = nowMs;
    this.#majorityHeardMs = nowMs;
  }

  /** True while no replica is declared dead. */
  get isIsolated(): boolean {
    return this.#isIsolated;
  }

  /** Whether another process uses our id: `duplicate` when it is the older one, `fenced` when we are. */
  identity(nowMs: number): "sole" | "duplicate" | "fenced" {
    const twin = this.#twin;
    if (twin === undefined || nowMs - twin.heardMs > TWIN_AFTER_MS) return "sole";
    return twin.epoch > this.#self.epoch ? "fenced" : "duplicate";
  }

  /** All other known replicas, in no particular order. */
  members(nowMs: number): MemberView[] {
    return [...this.#members.values()].map((member) => member.view(nowMs));
  }

  /** This replica continues with a higher epoch. */
  raised(epoch: number): void {
    this.#self = { ...this.#self, epoch };
  }

  /** `undefined` for a replica that never sent a heartbeat. */
  stateOf(replicaId: string): ReplicaState | undefined {
    return this.#members.get(replicaId)?.state;
  }

  /** The live replicas, this one included. */
  liveIds(): string[] {
    const others = [...this.#members.values()].filter(({ isLive }) => isLive);
    return [this.#self.replicaId, ...others.map(({ origin }) => origin.replicaId)];
  }

  /**
   * True when this replica takes over the record that `formerId` held under this key.
   * @param formerId never chosen: after a restart it no longer has its old records
   */
  isAdopter(key: string, formerId: string): boolean {
    const others = this.liveIds().filter((id) => id !== formerId);
    return adopterOf(key, others) === this.#self.replicaId;
  }

  /** @param wallMs this replica's wall clock, to compute the offset of the sender's */
  heard(heartbeat: Heartbeat, nowMs: number, wallMs: number): MembershipChange[] {
    const { origin } = heartbeat;
    if (origin.replicaId === this.#self.replicaId) return this.#heardTwin(origin.epoch, nowMs);
    const member = this.#members.get(origin.replicaId);
    if (member !== undefined) {
      const kind = member.heard(heartbeat, nowMs, wallMs);
      member.timed(heartbeat, this.#self, nowMs);
      return kind === undefined ? [] : [{ kind, member: origin }];
    }
    if (this.#members.size >= MAX_MEMBERS) return [];
    const joined = new Member(heartbeat, nowMs, wallMs);
    joined.timed(heartbeat, this.#self, nowMs);
    this.#members.set(origin.replicaId, joined);
    return [{ kind: "joined", member: origin }];
  }

  /** Handles the goodbye of a replica, whose clients have already moved to others. */
  left({ origin }: Control): MembershipChange[] {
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
    this.health.late(lateMs);
    if (this.isUnheard(nowMs)) this.health.unheard();
    this.health.tick();
    if (lateMs > PAUSED_AFTER_MS - MEMBERSHIP_TICK_MS) {
      this.#rearm(nowMs);
      changes.push({ kind: "paused", forMs: lateMs });
    }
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
    // Two halves cannot both have the leader, whose term ends within this time when it loses the quorum.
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
        if (member.silentMs(nowMs) > FORGET_AFTER_MS) this.#members.delete(id);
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
