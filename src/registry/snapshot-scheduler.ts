import { errorMessage } from "../shared/core/mesh-error.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { SerialQueue } from "../shared/timing/serial-queue.ts";
import type { Registry } from "./core/registry.ts";
import type { StoredChange } from "./core/registry-listener.ts";
import type { JournaledRegistry } from "./journaled-registry.ts";
import { toSavedTombstones, toSnapshotRecord } from "./saved-states.ts";
import type {
  JournalEntry,
  RegistryStore,
  SnapshotHeader,
  SnapshotRecord,
} from "./store/registry-store.ts";
import { isOfCopy, journalEntriesOf, UnsavedChanges } from "./unsaved-changes.ts";

/** The time between two writes. The sessions that lose registrations in a crash register them again. */
const WRITE_INTERVAL_MS = 1_000;

/** The number of changed instances that are encoded at once, which takes 5 to 10 ms. */
const CHANGES_PER_SLICE = 500;

/** The copies of other replicas' instances, which share the journal. */
export interface SavedCopies {
  /** Whether the file of copies must be replaced before any change may be appended. */
  readonly isOutdated: boolean;
  journalEntriesOf(changes: readonly StoredChange[]): JournalEntry[];
  /** Replaces the file of copies. @throws MeshError STORAGE_FAILED */
  write(): Promise<void>;
}

export interface SnapshotSchedulerOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly store: RegistryStore;
  readonly registry: Pick<JournaledRegistry, "records" | "observe">;
  readonly peers?: () => SnapshotHeader["peers"];
  readonly copies?: SavedCopies | undefined;
}

/** Appends the registry's changes to the journal, and replaces the journal with a snapshot once it has outgrown the last one. */
export class SnapshotScheduler {
  readonly #options: SnapshotSchedulerOptions;
  readonly #unsaved = new UnsavedChanges();
  readonly #writes = new SerialQueue();
  /** The epoch and the peers in the snapshot; `undefined` unless the snapshot and the journal together are complete. */
  #writtenHeader: string | undefined;
  #writtenAtWallMs = 0;
  #cancel: () => void = () => undefined;
  #failure = "";
  #isStopped = false;

  constructor(options: SnapshotSchedulerOptions) {
    this.#options = options;
    if (options.store.keepsNothing) return;
    options.registry.observe(this.#unsaved);
    this.#schedule(WRITE_INTERVAL_MS);
  }

  /** Why the last write failed, or `""` if it succeeded. */
  get failure(): string {
    return this.#failure;
  }

  /** Writes a snapshot. Never rejects: a failure is reported, and the replica continues from memory. */
  async write(): Promise<void> {
    if (!this.#options.store.keepsNothing) await this.#run(() => this.#writeSnapshot());
  }

  /** Stops the schedule and writes a final snapshot, which earlier releases read too. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel();
    await this.write();
  }

  #schedule(delayMs: number): void {
    this.#cancel = this.#options.clock.after(delayMs, () => void this.#round());
  }

  async #round(): Promise<void> {
    const { clock, registry } = this.#options;
    const startedMs = clock.nowMs();
    await this.#run(() => this.#save());
    // A snapshot that keeps failing may take only about 5 % of the time. 200,000 instances take a second.
    const tookMs = Math.min(clock.nowMs() - startedMs, registry.records.instanceCount / 100);
    const pauseMs = this.#failure === "" ? 0 : 20 * tookMs;
    if (!this.#isStopped) this.#schedule(Math.max(WRITE_INTERVAL_MS, pauseMs));
  }

  async #run(write: () => Promise<void>): Promise<void> {
    const { log } = this.#options;
    try {
      await this.#writes.run(write);
      if (this.#failure !== "") log.info({}, "snapshots are written again");
      this.#failure = "";
    } catch (cause) {
      const reason = errorMessage(cause);
      if (this.#failure === "")
        log.error({ err: cause }, `the snapshot could not be written: ${reason}`);
      this.#failure = reason;
      this.#writtenHeader = undefined;
    }
  }

  async #save(): Promise<void> {
    const { store, copies, registry } = this.#options;
    // Changes that arrive meanwhile wait for the next round, so that a round ends under any churn.
    let left = this.#unsaved.size;
    do {
      const isIncomplete = this.#writtenHeader !== this.#header() || this.#unsaved.hasOverflowed;
      if (isIncomplete || store.isJournalLong || copies?.isOutdated)
        return await this.#writeSnapshot();
      const changes = this.#unsaved.take(CHANGES_PER_SLICE);
      const entries = [
        ...changes.flatMap((one) => journalEntriesOf(registry.records, one, this.#writtenAtWallMs)),
        ...(copies?.journalEntriesOf(changes.filter((one) => isOfCopy(registry.records, one))) ??
          []),
      ];
      await Promise.all(entries.map((entry) => store.appendJournal(entry)));
      left -= CHANGES_PER_SLICE;
    } while (left > 0 && !this.#isStopped);
  }

  #header(): string {
    return JSON.stringify([this.#options.registry.records.self.epoch, this.#options.peers?.()]);
  }

  async #writeSnapshot(): Promise<void> {
    const { store, copies, clock } = this.#options;
    const { records } = this.#options.registry;
    await store.beginSnapshot?.();
    this.#unsaved.clear();
    // The copies come first, because the snapshot drops the journal, which holds their changes too.
    await copies?.write();
    const [header, peers] = [this.#header(), this.#options.peers?.()];
    this.#writtenAtWallMs = clock.wallMs();
    await store.writeSnapshot(snapshotRecords(records), {
      ...records.self,
      hlc: records.hlc.last,
      savedAtWallMs: this.#writtenAtWallMs,
      tombstones: toSavedTombstones(records),
      ...(peers && { peers }),
    });
    this.#writtenHeader = header;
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
