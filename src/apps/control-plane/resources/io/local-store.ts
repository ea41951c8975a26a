import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { ResourceKey } from "../../../../shared/core/resource.ts";
import type { PolicyStoreState } from "../../../../shared/nats/policy-store.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { findClearableDeletions, MAX_CLEARED_AT_ONCE } from "../core/clearable.ts";
import { ResourceHistory } from "../core/resource-history.ts";
import {
  assignRevision,
  etagMismatch,
  matchesExpectedEtag,
  type Revision,
} from "../core/revision.ts";
import type {
  ResourceChange,
  ResourceStore,
  ResourceWriter,
  SavedResources,
} from "../resource-store.ts";

/** The limit on queued writes, enough for several full requests. A longer queue means that the disk is stalled. */
const MAX_WAITING = 4_000;

/** The search for old deletions reads every resource. Hourly is often enough, because history is kept for a month. */
const CLEAR_INTERVAL_MS = 60 * 60 * 1_000;

export interface LocalStoreOptions {
  readonly clock: Clock;
  readonly saved: SavedResources;
  readonly state: PolicyStoreState;
  /** New revisions take effect only after they are saved. */
  readonly writer: ResourceWriter;
}

interface Write extends PromiseWithResolvers<Revision> {
  readonly change: ResourceChange;
}

/** The store of a single server. Queued writes are persisted in batches. */
export class LocalStore implements ResourceStore {
  readonly state: PolicyStoreState;
  readonly history: ResourceHistory;
  readonly identity: number;
  readonly #clock: Clock;
  readonly #writer: ResourceWriter;
  readonly #listeners = new Set<(key: ResourceKey) => void>();
  #waiting: Write[] = [];
  /** The running write loop. Never rejects. */
  #writing: Promise<void> | undefined;
  #isClosed = false;
  #clearedAtMs = Number.NEGATIVE_INFINITY;
  #closing: Promise<void> | undefined;

  constructor({ clock, saved, state, writer }: LocalStoreOptions) {
    this.state = state;
    this.history = new ResourceHistory(saved.revisions);
    this.identity = saved.identity;
    this.#clock = clock;
    this.#writer = writer;
  }

  content(): SavedResources {
    return { identity: this.identity, revisions: this.history.revisions() };
  }

  watch(listener: (key: ResourceKey) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async write(change: ResourceChange): Promise<Revision> {
    if (this.#isClosed) throw new MeshError("DRAINING", "this server is shutting down; try again");
    if (this.#waiting.length >= MAX_WAITING) {
      const message = `${MAX_WAITING} changes are waiting for the disk; try again`;
      throw new MeshError("STORAGE_FAILED", message, { retryAfterMs: 1_000 });
    }
    const write = { change, ...Promise.withResolvers<Revision>() };
    this.#waiting.push(write);
    this.#writing ??= Promise.resolve().then(async () => {
      while (this.#waiting.length > 0) await this.#commit(this.#nextBatch());
      this.#writing = undefined;
    });
    return write.promise;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
    this.#closing ??= this.#writer.close?.(() => this.content());
    await this.#closing;
  }

  /** Dequeues at most one write per resource, because a later write's etag check depends on the earlier result. */
  #nextBatch(): Map<ResourceKey, Write> {
    const batch = new Map<ResourceKey, Write>();
    for (const write of this.#waiting.splice(0)) {
      const { key, expected } = write.change;
      const made = this.history.findByChangeId(write.change);
      const present = this.history.get(key);
      if (batch.has(key)) this.#waiting.push(write);
      else if (made !== undefined) write.resolve(made);
      else if (matchesExpectedEtag(expected, present)) batch.set(key, write);
      else write.reject(etagMismatch(key, expected, present));
    }
    return batch;
  }

  async #commit(batch: ReadonlyMap<ResourceKey, Write>): Promise<void> {
    if (batch.size === 0) return;
    const { history } = this;
    const changedAtMs = this.#clock.wallMs();
    const revisions = [...batch.values()].map(({ change: { expected: _, ...change } }, i) =>
      assignRevision({ ...change, changedAtMs }, history.lastRevision + 1 + i, this.identity),
    );
    const hasCleared = this.#clearOldDeletions(changedAtMs);
    const content = (): SavedResources => ({
      identity: this.identity,
      revisions: [...history.revisions(), ...revisions],
    });
    try {
      await this.#writer.save(content, hasCleared ? undefined : revisions);
    } catch (error) {
      for (const { reject } of batch.values()) reject(error);
      return;
    }
    for (const revision of revisions) {
      history.record(revision);
      for (const listener of this.#listeners) listener(revision.key);
      batch.get(revision.key)?.resolve(revision);
    }
  }

  /** @returns whether any history was removed */
  #clearOldDeletions(wallMs: number): boolean {
    if (Math.abs(wallMs - this.#clearedAtMs) < CLEAR_INTERVAL_MS) return false;
    const keys = findClearableDeletions(this.history.latest(), wallMs).map(({ key }) => key);
    if (keys.length < MAX_CLEARED_AT_ONCE) this.#clearedAtMs = wallMs;
    for (const key of keys) this.history.forget(key);
    return keys.length > 0;
  }
}

/** The empty store of a server that could not create its state directory. */
export function unwritableStore(clock: Clock, refusal: MeshError): ResourceStore {
  return new LocalStore({
    clock,
    saved: { identity: clock.wallMs(), revisions: [] },
    state: { kind: "memory", where: "", isWritable: false, problem: refusal.message, note: "" },
    writer: { save: () => Promise.reject(refusal) },
  });
}

/** Resources of a server that was told to keep nothing; they are lost when the process ends. */
export function memoryStore(clock: Clock): ResourceStore {
  const note =
    "the server keeps no state: this is lost at its next start; give it a --state-dir to keep it";
  return new LocalStore({
    clock,
    saved: { identity: clock.wallMs(), revisions: [] },
    state: { kind: "memory", where: "", isWritable: true, problem: "", note },
    writer: { save: async () => undefined },
  });
}
