import type { ResourceKey } from "../../../../core/resources/resource.ts";
import type { PolicyStoreState } from "../../../../ports/policy-store.ts";
import type { ResourceHistory } from "../core/resource-history.ts";
import type { NewRevision, Revision } from "../core/revision.ts";

/** One change to store. */
export interface ResourceChange
  extends Pick<NewRevision, "key" | "spec" | "changedBy" | "changeId"> {
  /** The expected current state, checked atomically: an etag, `none` for no resource, `""` for any state. */
  readonly expected: string;
}

/**
 * Resources of any kind, with opaque specs. Reads are served from memory and never wait. A write is stored, as
 * durably as the kind of store allows, when its promise resolves.
 */
export interface ResourceStore {
  readonly state: PolicyStoreState;
  /** Not to be kept: a shared store replaces it after it was read again. */
  readonly history: Omit<ResourceHistory, "record" | "forget">;
  /** All of it, as a file holds it. */
  content(): SavedResources;
  /** A retry with the same `changeId` is not applied twice. @throws MeshError ETAG_MISMATCH, STORAGE_FAILED */
  write(change: ResourceChange): Promise<Revision>;
  /** Calls `listener` after each change, also of other replicas. @returns a function that unsubscribes. */
  watch(listener: (key: ResourceKey) => void): () => void;
  /** Set when replicas share the store. */
  readonly shared?: SharedStore | undefined;
  /** Waits for pending writes. */
  close(): Promise<void>;
}

export interface SharedStore {
  /** See `SavedResources`. */
  readonly identity: number;
  /**
   * Clears the history of a deleted resource; for the leader only. A small marker with the term stays, so that
   * a replica that was offline for months does not take its old copy for current.
   * @param over the deleting revision; nothing is cleared when there is a newer one.
   * @param term of the leader. Replicas that have seen a later term reject the change.
   * @returns whether the history was cleared.
   * @throws Error when the outcome is unknown
   */
  clear(over: Revision, term: number): Promise<boolean>;
  /** Whether this run has read the store, trusted or not. */
  readonly wasRead: boolean;
  /** Whether the store's latest value of a resource is one that is not in force. */
  isCovered(key: ResourceKey): boolean;
  /** Calls `listener` with what the store holds, each time that it is read and not trusted. @returns a function that unsubscribes. */
  watchUntrusted(listener: (read: ResourceHistory) => void): () => void;
  /** Has the next check read the whole store again. */
  markSuspect(): void;
  /**
   * Writes what this replica knows into the store, and has all replicas trust it again.
   * @returns the number of revisions written. @throws MeshError STORAGE_FAILED
   */
  repair(): Promise<number>;
}

/** Proves that a value in a shared store was written by a replica. */
export interface ValueSigner {
  sign(revision: NewRevision): string | undefined;
  /** @param mac `undefined` for a value without one */
  accepts(revision: NewRevision, mac: string | undefined): boolean;
  /** `undefined` while the clients of the store are trusted. */
  guarding?(): Guarding | undefined;
}

/** What is needed to tell whether the set of guards (`core/guards`) is whole. */
export interface Guarding {
  /** Their changes, as the authority has recorded them. */
  readonly leastCount: number;
  readonly hasEarlierReplica: boolean;
}

/** The content of a store. */
export interface SavedResources {
  /** Distinguishes the store from a later one of the same name. */
  readonly identity: number;
  readonly revisions: readonly Revision[];
}

/** A server's local copy of the shared resources, served while the shared store is unreachable. */
export interface LastGoodCopy {
  /** `undefined` without a usable copy. */
  load(): SavedResources | undefined;
  /**
   * Calls must not overlap.
   * @throws MeshError STORAGE_FAILED
   */
  save(content: () => SavedResources): Promise<void>;
}
