import { errorMessage } from "../../../core/model/mesh-error.ts";
import type { Registry } from "../../../core/registry/registry.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Log } from "../../../ports/log.ts";
import type {
  RegistryStore,
  SnapshotHeader,
  SnapshotRecord,
} from "../../../ports/registry-store.ts";
import { savedEnds, savedRecord } from "./saved-states.ts";

/** A crash loses this much at most; clients whose registrations it loses register again. */
const SNAPSHOT_INTERVAL_MS = 1_000;

/**
 * Writing takes at most a twentieth of the time: 200,000 instances take a second. A write that took longer than its size
 * explains has waited for the disk or for a stalled machine, and must not hold back the next one.
 */
export function pauseAfterWriteMs(tookMs: number, instanceCount: number): number {
  return 20 * Math.min(tookMs, instanceCount / 100);
}

/** Writes snapshots for a warm restart, and reports failures. */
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

  /** Why the last snapshot failed; empty when it did not. */
  get failure(): string {
    return this.#failure;
  }

  /** Never rejects: a server that cannot write continues from memory, and reports it. */
  async write(): Promise<void> {
    if (this.#store.keepsNothing) return;
    const { changeCount } = this.#registry;
    const peers = this.#peers();
    try {
      await this.#store.writeSnapshot(snapshotRecords(this.#registry), {
        ...this.#registry.self,
        hlc: this.#registry.hlc.last,
        savedAtWallMs: this.#clock.wallMs(),
        tombstones: savedEnds(this.#registry),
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

  /** Writes the last snapshot. */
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
      // Slices are read later: a record may be gone by then. Other replicas send their own records again.
      if (!record.isGone && record.isOwn) yield savedRecord(registry, record);
    }
  }
}
