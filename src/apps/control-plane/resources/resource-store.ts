import type { ResourceKey } from "../../../shared/core/resource.ts";
import type { PolicyStoreState } from "../../../shared/nats/policy-store.ts";
import type { ResourceHistory } from "./core/resource-history.ts";
import type { NewRevision, Revision } from "./core/revision.ts";

export interface ResourceChange
  extends Pick<NewRevision, "key" | "spec" | "changedBy" | "changeId"> {
  /** The expected current state, checked atomically: an etag, `none` for no resource, `""` for any state. */
  readonly expected: string;
}

/**
 * Stores resources of any kind, with opaque specs. Reads are served from memory and never wait. When a write resolves,
 * it is stored as durably as the type of store allows.
 */
export interface ResourceStore {
  readonly state: PolicyStoreState;
  /** See `SavedResources`. It is 0 until a shared store has been read. */
  readonly identity: number;
  /** Do not hold on to this object: a shared store replaces it after each full read. */
  readonly history: Omit<ResourceHistory, "record" | "forget">;
  content(): SavedResources;
  /** A retry with the same `changeId` is not applied twice. @throws MeshError ETAG_MISMATCH, STORAGE_FAILED */
  write(change: ResourceChange): Promise<Revision>;
  /** Calls `listener` after each change, including changes at other replicas. @returns an unsubscribe function. */
  watch(listener: (key: ResourceKey) => void): () => void;
  /** Set when replicas share the store. */
  readonly shared?: SharedStore | undefined;
  /** Waits for pending writes. */
  close(): Promise<void>;
}

export interface SharedStore {
  /** Distinguishes the store from a recreated store of the same name. */
  readonly identity: number;
  /**
   * Clears the history of a deleted resource; for the leader only. A small marker with the term remains, so that a
   * replica that was offline for months does not treat its old copy as current.
   * @param over the deleting revision; nothing is cleared if there is a newer revision.
   * @param term the leader's term. Replicas that have seen a later term reject the change.
   * @returns whether the history was cleared.
   * @throws Error when the outcome is unknown
   */
  clear(over: Revision, term: number): Promise<boolean>;
  /** Whether this process has read the store at least once, even if it did not trust the content. */
  readonly wasRead: boolean;
  /** Whether the resource's latest stored value is ignored, because it is unreadable or not authentic. */
  isCovered(key: ResourceKey): boolean;
  /** Calls `listener` with the store's content after each read that is not trusted. @returns an unsubscribe function. */
  watchUntrusted(listener: (read: ResourceHistory) => void): () => void;
  /** Forces a full read of the store at the next check. */
  markSuspect(): void;
  /**
   * Writes this replica's resources to the store, and makes all replicas trust the store again.
   * @returns the number of revisions written. @throws MeshError STORAGE_FAILED
   */
  repair(): Promise<number>;
}

/** Proves that a value in a shared store was written by a replica. */
export interface ValueSigner {
  sign(revision: NewRevision): string | undefined;
  /** @param mac `undefined` for an unsigned value */
  accepts(revision: NewRevision, mac: string | undefined): boolean;
  /** Returns the data for verifying security resources; `undefined` while the store's clients are trusted. */
  guarding?(): SecurityChangeEvidence | undefined;
}

/** Data for verifying that the store lacks no change of a security resource (see `core/guards`). */
export interface SecurityChangeEvidence {
  /** The number of changes to security resources that the certificate authority has recorded. */
  readonly leastCount: number;
}

export interface SavedResources {
  /** Distinguishes the store from a later one of the same name. */
  readonly identity: number;
  readonly revisions: readonly Revision[];
}

/** Keeps a store's content on disk. Calls must not overlap. */
export interface ResourceWriter {
  /**
   * @param content the whole content, including `added`
   * @param added the only changes since the previous call, even a failed one. Default: anything may have changed.
   * @throws MeshError STORAGE_FAILED
   */
  save(content: () => SavedResources, added?: readonly Revision[]): Promise<void>;
  /** Leaves the content in a form that earlier releases can read. Never rejects. */
  close?(content: () => SavedResources): Promise<void>;
}

/** A server's local copy of the shared resources, served while the shared store is unreachable. */
export interface LastGoodCopy extends ResourceWriter {
  /** Returns `undefined` if there is no usable copy. */
  load(): SavedResources | undefined;
}
