import { type OriginPosition, RESOURCES_REPLICA_ID } from "../shared/core/version-vector.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { Replicator } from "./replicator.ts";

const POLL_MS = 20;

export interface MonotonicReadsOptions {
  readonly clock: Clock;
  readonly selfId: string;
  readonly replicator: Pick<Replicator, "peers">;
  /** Whether this replica knows every replica that its reachable peers know. */
  readonly isToldOfAll: () => boolean;
  readonly hasResources: (seen: OriginPosition) => boolean;
}

/** Delays agents until this replica has received the changes that they saw at another replica. */
export class MonotonicReads {
  readonly #options: MonotonicReadsOptions;

  constructor(options: MonotonicReadsOptions) {
    this.#options = options;
  }

  /** Never rejects. @returns whether this replica reached all `seen` positions before the timeout */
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
    if (replicaId === RESOURCES_REPLICA_ID) return hasResources(seen);
    // This replica already has all of its own changes, and its earlier runs will send no more.
    if (replicaId === selfId) return true;
    const received = replicator.peers.get(replicaId)?.received;
    // An unknown replica is either long gone or not yet reported by any peer.
    if (received === undefined) return isToldOfAll();
    if (!received.isLoaded) return false;
    const { position } = received;
    return position.epoch === epoch ? position.sequence >= sequence : position.epoch > epoch;
  }
}
