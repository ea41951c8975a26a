import { joinStates, servedProcessOf } from "../registry/core/instance-state.ts";
import { MAX_FORMER_PROCESSES } from "../registry/core/record.ts";
import type { StoredChange } from "../registry/core/registry-listener.ts";
import type { JournaledRegistry } from "../registry/journaled-registry.ts";
import type { SavedCopies } from "../registry/snapshot-scheduler.ts";
import type {
  JournalEntry,
  LoadedState,
  PeerCopyStore,
  SavedPeerCopies,
} from "../registry/store/registry-store.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { StateEntry } from "./core/messages.ts";
import type { MemberView } from "./core/tracked-replica.ts";
import type { Replicator } from "./replicator.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** The interval for an entry without changes, whose timestamp shows when this replica last ran. */
const MARK_EVERY_MS = 300_000;

/** The number of entries encoded at once, which takes 1 to 3 ms. */
const ENTRIES_PER_MESSAGE = 250;

export interface PeerBackupOptions {
  readonly store: PeerCopyStore;
  readonly codec: ReplicationCodec;
  readonly replicator: Pick<Replicator, "incoming" | "own">;
  readonly registry: JournaledRegistry;
  /** A clock with the cluster's agreed wall time. */
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Saves other replicas' instances on the local disk, in case their owner is missing or has lost its data after a
 * restart. The saved instances are merged only after the reachable replicas have sent their newer removals.
 */
export class PeerInstanceBackup implements SavedCopies {
  isOutdated = false;
  readonly #options: PeerBackupOptions;
  /** The previous run's copies, until they are merged or dropped. Nothing is added until then, as they would seem recent. */
  #saved: SavedPeerCopies | undefined;
  #markedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    options: PeerBackupOptions,
    { peerCopies, journal }: Pick<LoadedState, "peerCopies" | "journal">,
  ) {
    this.#options = options;
    const changes = journal.filter((entry) => entry.kind === "copies");
    // Without the file, the journal's changes are all that is left.
    const savedAtWallMs = (changes.at(-1) ?? peerCopies)?.savedAtWallMs;
    const later = changes.map(({ message }) => Buffer.from(message, "base64"));
    if (savedAtWallMs !== undefined)
      this.#saved = { savedAtWallMs, messages: [...(peerCopies?.messages ?? []), ...later] };
  }

  get isPending(): boolean {
    return this.#saved !== undefined;
  }

  /** Merges or drops the peers' instances that were saved on disk. @param heard the fully synchronized replicas */
  restore(heard: readonly MemberView[], isCutOff: boolean): void {
    const { registry, clock } = this.#options;
    if (this.#saved === undefined) return;
    // Old saved instances are unsafe: a running peer may have dropped their tombstones, and would revive them.
    const isOld = clock.wallMs() - this.#saved.savedAtWallMs > registry.records.retentionMs / 2;
    if (isOld && isCutOff) return;
    const { messages } = this.#saved;
    this.#saved = undefined;
    this.isOutdated = true;
    const knowing = heard.filter(({ flags }) => isOld || flags.isSettled);
    if (isOld && heard.some(({ flags }) => flags.isSettled)) return;
    const isMissing = (owner: string): boolean =>
      owner !== registry.replicaId && !knowing.some(({ origin }) => origin.replicaId === owner);
    this.#merge(this.#entriesOf(messages, isMissing));
  }

  journalEntriesOf(changes: readonly StoredChange[]): JournalEntry[] {
    const { clock, registry } = this.#options;
    const isDue = changes.length > 0 || clock.nowMs() - this.#markedAtMs >= MARK_EVERY_MS;
    if (this.#saved !== undefined || !isDue) return [];
    this.#markedAtMs = clock.nowMs();
    const entries = changes.map(({ service, id }) => ({
      service,
      id,
      state: registry.records.stateOf(service, id),
    }));
    const message =
      entries.length === 0 ? "" : Buffer.from(this.#encode(entries)).toString("base64");
    return [{ kind: "copies", savedAtWallMs: clock.wallMs(), message }];
  }

  async write(): Promise<void> {
    const { store, clock } = this.#options;
    const saved = this.#saved;
    this.isOutdated = false;
    this.#markedAtMs = clock.nowMs();
    await store.write(saved?.messages ?? this.#messages(), saved?.savedAtWallMs ?? clock.wallMs());
  }

  /** Merges saved entries. Replicates the new ones, because the comparisons with peers have already finished. */
  #merge(entries: Iterable<StateEntry>): void {
    const { replicator, registry, log } = this.#options;
    const news = new Set<string>();
    for (const entry of entries) {
      const { service, id } = entry;
      // Skip an instance id with many former processes, because the saved process's tombstone may have been dropped.
      if (registry.records.stateOf(service, id).length > MAX_FORMER_PROCESSES) continue;
      if (!replicator.incoming.merge(entry).isNews) continue;
      news.add(keyOf(entry));
      replicator.own.written(service, id);
    }
    if (news.size === 0) return;
    registry.publish();
    log.info({ count: news.size }, "restored the saved instances of other replicas");
  }

  /**
   * Yields the saved instances whose owners are missing. An instance's states are joined, because the journal's messages
   * update those of the file. The messages are decoded twice, because the heap may have no room for a second registry.
   */
  *#entriesOf(
    messages: readonly Uint8Array[],
    isMissing: (owner: string) => boolean,
  ): Iterable<StateEntry> {
    const spans = new Map<string, { first: number; last: number; isWanted: boolean }>();
    for (const [at, entry] of this.#decode(messages)) {
      const owner = servedProcessOf(entry.state)?.attachment.owner.replicaId;
      const first = spans.get(keyOf(entry))?.first ?? at;
      // The registry restores tombstones itself, unless it had forgotten them.
      if (owner === undefined) spans.delete(keyOf(entry));
      else spans.set(keyOf(entry), { first, last: at, isWanted: isMissing(owner) });
    }
    if (![...spans.values()].some(({ isWanted }) => isWanted)) return;
    const earlier = new Map<string, StateEntry["state"]>();
    for (const [at, entry] of this.#decode(messages)) {
      const key = keyOf(entry);
      const span = spans.get(key);
      if (!span?.isWanted || at < span.first) continue;
      const state = joinStates(earlier.get(key) ?? [], entry.state);
      earlier.set(key, state);
      if (at < span.last) continue;
      earlier.delete(key);
      yield { ...entry, state };
    }
  }

  /** Yields the entries with their positions. */
  *#decode(messages: readonly Uint8Array[]): Iterable<[number, StateEntry]> {
    let at = 0;
    for (const bytes of messages) {
      const message = this.#options.codec.decode(bytes);
      for (const entry of message?.type === "changes" ? message.entries : []) yield [at++, entry];
    }
  }

  #encode(entries: readonly StateEntry[]): Uint8Array {
    const { codec, replicator } = this.#options;
    const { origin } = replicator.own.log;
    return codec.encode({ type: "changes", origin, prevSeq: 0, seq: entries.length, entries });
  }

  *#messages(): Iterable<Uint8Array> {
    const { registry } = this.#options;
    const records = [...registry.records.foreign.values()].flatMap((group) => [...group.members()]);
    for (let at = 0; at < records.length; at += ENTRIES_PER_MESSAGE) {
      const entries = records
        .slice(at, at + ENTRIES_PER_MESSAGE)
        .filter(({ isGone }) => !isGone)
        .map(({ service, id, state }) => ({ service: service.key, id, state }));
      if (entries.length > 0) yield this.#encode(entries);
    }
  }
}

function keyOf({ service, id }: StateEntry): string {
  return `${service}/${id}`;
}
