import { type OriginPosition, RESOURCES_ORIGIN } from "../../../core/model/version-vector.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Replicator } from "./replicator.ts";

/** How often waiting agents are checked; an agent stays for longer than that. */
const POLL_MS = 20;

export interface MonotonicReadsOptions {
  readonly clock: Clock;
  readonly selfId: string;
  readonly replicator: Pick<Replicator, "peers" | "incoming">;
  /** Whether every replica that any reachable one knows has been reported. */
  readonly isToldOfAll: () => boolean;
  readonly hasResources: (seen: OriginPosition) => boolean;
}

/** Agents that wait until this replica has received what they saw elsewhere. */
export class MonotonicReads {
  readonly #options: MonotonicReadsOptions;

  constructor(options: MonotonicReadsOptions) {
    this.#options = options;
  }

  /** Never rejects. @returns whether all of it arrived in time */
  wait(seen: readonly OriginPosition[], timeoutMs: number): Promise<boolean> {
    const { clock } = this.#options;
    let missing = seen;
    const isThere = (): boolean => {
      missing = missing.filter((position) => !this.#hasReceived(position));
      return missing.length === 0;
    };
    if (isThere()) return Promise.resolve(true);
    const endsAtMs = clock.nowMs() + timeoutMs;
    return new Promise((resolve) => {
      const recheck = (): void => {
        if (isThere()) resolve(true);
        else if (clock.nowMs() >= endsAtMs) resolve(false);
        else clock.after(POLL_MS, recheck);
      };
      clock.after(POLL_MS, recheck);
    });
  }

  #hasReceived(seen: OriginPosition): boolean {
    const { replicaId, epoch, sequence } = seen;
    const { selfId, replicator, isToldOfAll, hasResources } = this.#options;
    if (replicaId === RESOURCES_ORIGIN) return hasResources(seen);
    // This replica's earlier runs are over; no agent has seen more of this one than was sent.
    if (replicaId === selfId) return true;
    if (replicator.incoming.earlyCount > 0) return false;
    const received = replicator.peers.get(replicaId)?.received;
    // Nothing of it is left, or no replica has reported it yet.
    if (received === undefined) return isToldOfAll();
    if (!received.isLoaded) return false;
    const { position } = received;
    return position.epoch === epoch ? position.sequence >= sequence : position.epoch > epoch;
  }
}
