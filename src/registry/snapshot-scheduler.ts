import { errorMessage } from "../shared/core/mesh-error.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { Registry } from "./core/registry.ts";
import { toSavedTombstones, toSnapshotRecord } from "./saved-states.ts";
import type { RegistryStore, SnapshotHeader, SnapshotRecord } from "./store/registry-store.ts";

/** The minimum time between snapshots. Clients whose registrations are lost in a crash register again. */
const SNAPSHOT_INTERVAL_MS = 1_000;

/**
 * Returns the pause that limits snapshot writing to about 5 % of the time (200,000 instances take a second). Write time
 * beyond what the size explains, such as a disk stall, does not lengthen the pause.
 */
export function pauseAfterWriteMs(tookMs: number, instanceCount: number): number {
  return 20 * Math.min(tookMs, instanceCount / 100);
}

export class SnapshotScheduler {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #store: RegistryStore;
  readonly #registry: Registry;
  readonly #peers: () => SnapshotHeader["peers"];
  #writtenPeers: string | undefined;
  #cancel: () => void;
  #failure = "";
  #writtenCount = -1;
  #isStopped = false;

  constructor(options: {
    readonly clock: Clock;
    readonly log: Log;
    readonly store: RegistryStore;
    readonly registry: Registry;
    readonly peers?: () => SnapshotHeader["peers"];
  }) {
    this.#peers = options.peers ?? (() => undefined);
    this.#clock = options.clock;
    this.#log = options.log;
    this.#store = options.store;
    this.#registry = options.registry;
    this.#cancel = this.#schedule(SNAPSHOT_INTERVAL_MS);
  }

  /** Why the last snapshot failed, or `""` if it succeeded. */
  get failure(): string {
    return this.#failure;
  }

  /** Never rejects: a failure is reported, and the replica continues from memory. */
  async write(): Promise<void> {
    if (this.#store.keepsNothing) return;
    const { changeCount } = this.#registry;
    const peers = this.#peers();
    try {
      await this.#store.writeSnapshot(snapshotRecords(this.#registry), {
        ...this.#registry.self,
        hlc: this.#registry.hlc.last,
        savedAtWallMs: this.#clock.wallMs(),
        tombstones: toSavedTombstones(this.#registry),
        ...(peers && { peers }),
      });
      if (this.#failure !== "") this.#log.info({}, "snapshots are written again");
      this.#failure = "";
      this.#writtenCount = changeCount;
      this.#writtenPeers = JSON.stringify(peers);
    } catch (cause) {
      const reason = errorMessage(cause);
      if (this.#failure === "")
        this.#log.error({ err: cause }, `the snapshot could not be written: ${reason}`);
      this.#failure = reason;
    }
  }

  /** Stops the schedule and writes a final snapshot. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel();
    await this.write();
  }

  #schedule(delayMs: number): () => void {
    return this.#clock.after(delayMs, () => {
      const isSame = JSON.stringify(this.#peers()) === this.#writtenPeers;
      if (isSame && this.#registry.changeCount === this.#writtenCount) {
        this.#cancel = this.#schedule(SNAPSHOT_INTERVAL_MS);
        return;
      }
      const startedMs = this.#clock.nowMs();
      void this.write().then(() => {
        if (this.#isStopped) return;
        const pauseMs = pauseAfterWriteMs(
          this.#clock.nowMs() - startedMs,
          this.#registry.instanceCount,
        );
        this.#cancel = this.#schedule(Math.max(SNAPSHOT_INTERVAL_MS, pauseMs));
      });
    });
  }
}

function* snapshotRecords(registry: Registry): Iterable<SnapshotRecord> {
  for (const service of registry.services.values()) {
    for (const record of service.records.values()) {
      // The iterator is read lazily, so a record may have been removed. Peers resend their own records.
      if (!record.isGone && record.isOwn) yield toSnapshotRecord(registry, record);
    }
  }
}
