import type { ClusterStatus } from "../../../api/registry-service.ts";
import { isLive } from "../../../shared/core/replica-state.ts";
import type { LeaderElection } from "../../../shared/nats/leadership.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

/** Longer than an election. After this long without a leader, NATS is assumed unable to store the leader lease. */
const NO_LEADER_MS = 60_000;

/**
 * Decides which replica sends alarm notifications: normally the leader. Without a leader, the last leader continues
 * until it learns of a successor, so that alarms are sent during a NATS outage. After a minute, the live replica with
 * the lowest id also sends, in case the last leader crashed. During a partition, several replicas may therefore send.
 */
export class AlarmSenderElection {
  readonly #clock: Clock;
  readonly #leadership: Pick<LeaderElection, "term" | "leader"> | undefined;
  #ledAtMs: number;
  #isLast = false;

  constructor(clock: Clock, leadership: Pick<LeaderElection, "term" | "leader"> | undefined) {
    this.#clock = clock;
    this.#leadership = leadership;
    this.#ledAtMs = clock.nowMs();
  }

  /** @param cluster `undefined` for a standalone replica */
  shouldSend(cluster: Pick<ClusterStatus, "members" | "strays"> | undefined): boolean {
    if (cluster === undefined) return true;
    const nowMs = this.#clock.nowMs();
    const isLeader = this.#leadership?.term() !== undefined;
    const leader = this.#leadership?.leader ?? "";
    // An incompatible replica can hold the leader lease, but does not know this cluster's alarms.
    const isStray = cluster.strays.some(({ replicaId }) => replicaId === leader);
    if (isLeader || (leader !== "" && !isStray)) {
      this.#ledAtMs = nowMs;
      this.#isLast = isLeader;
      return isLeader;
    }
    if (this.#isLast) return true;
    if (nowMs - this.#ledAtMs < NO_LEADER_MS) return false;
    const live = cluster.members.filter(({ isSelf, state }) => isSelf || isLive(state));
    const [lowest] = live.sort((a, b) => (a.id < b.id ? -1 : 1));
    return lowest?.isSelf === true;
  }
}
