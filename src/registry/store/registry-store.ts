import type { RemovalReason } from "../../shared/core/endpoint.ts";
import type { Instance, ServiceDefaults } from "../../shared/core/instance.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import type { DecisionOrigin, DrainDecision } from "../core/drain-decision.ts";

/** An instance in a snapshot: the client's registration and the operator's drain decision. */
export interface SnapshotRecord extends DecisionOrigin {
  readonly instance: Instance;
  readonly defaults?: ServiceDefaults;
  readonly firstRegisteredHlc: number;
  readonly operatorRevision: number;
  readonly isDraining: boolean;
  /** The number of times a replica took the instance over from another replica; defaults to 0. */
  readonly adoption?: number;
  /** The epoch that wrote this state, and the state's revision. If absent, the current epoch writes a new revision. */
  readonly written?: { readonly epoch: number; readonly revision: number };
  /** Set if a replica took the instance over and its client has not reconnected. */
  readonly isUnowned?: true;
  /** When a client, such as Consul's, last repeated the registration. Overrides an earlier removal that arrives late. */
  readonly repeatedHlc?: number;
}

/** The tombstone of a process that ended or whose lease expired. Stored as JSON, so field names must not change. */
export interface SavedTombstone {
  readonly serviceKey: ServiceKey;
  readonly instanceId: InstanceId;
  readonly registrationId: RegistrationId;
  /**
   * `registration`: the process ended permanently. `generation`: only attachments up to `generation` and `adoption`
   * ended.
   */
  readonly kind: "registration" | "generation";
  readonly generation: number;
  readonly adoption?: number;
  /** When the process ended, in hybrid logical time. */
  readonly hlc: number;
  readonly reason: RemovalReason;
  readonly operator?: DrainDecision;
  readonly firstRegisteredHlc?: number;
}

export interface SnapshotHeader {
  readonly epoch: number;
  readonly replicaId: string;
  readonly hlc: number;
  /** Milliseconds since 1970. */
  readonly savedAtWallMs: number;
  readonly tombstones: readonly SavedTombstone[];
  /** The other replicas; absent if the replica runs without NATS or does not know its peers. */
  readonly peers?: readonly { readonly replicaId: string; readonly address: string }[] | undefined;
}

/**
 * A change since the snapshot. Idempotent. Stored as JSON, so field names must not change. Earlier releases skip the kinds that
 * they do not know, because they find no known instance in such an entry.
 */
export type JournalEntry =
  /** The state of an instance that this replica owns. */
  | { readonly kind: "register"; readonly record: SnapshotRecord }
  /** The instance has ended, or another replica owns it. `follows` is the `savedAtWallMs` of the snapshot that the entry updates. */
  | {
      readonly kind: "disown";
      readonly service: ServiceKey;
      readonly id: InstanceId;
      readonly follows: number;
    }
  /** The earlier ends and drains of the instance are void, except for those of the registrations in `kept`. */
  | {
      readonly kind: "forget";
      readonly service: ServiceKey;
      readonly id: InstanceId;
      readonly kept: readonly RegistrationId[];
    }
  /** The tombstone has the reason. Any end that is no confirmed removal has the kind `supersede`. */
  | { readonly kind: "deregister" | "evict" | "supersede"; readonly fence: SavedTombstone }
  /** Changes of other replicas' instances: a message of the replication protocol, in base64. */
  | { readonly kind: "copies"; readonly savedAtWallMs: number; readonly message: string }
  | {
      readonly kind: "drain" | "undrain";
      readonly serviceKey: ServiceKey;
      readonly instanceId: InstanceId;
      readonly registrationId: RegistrationId;
      readonly operatorRevision: number;
      readonly firstRegisteredHlc?: number;
      readonly drainedAtMs?: number;
    };

/** The saved state that a replica starts from: the snapshot, and the changes since. */
export interface LoadedState {
  /** `undefined` without a usable snapshot. */
  readonly header: SnapshotHeader | undefined;
  readonly records: readonly SnapshotRecord[];
  /** In the order of writing; some entries may be older than the snapshot. */
  readonly journal: readonly JournalEntry[];
  readonly peerCopies?: SavedPeerCopies | undefined;
  /** One sentence for each unusable part and the reason, for the log and `degraded`. */
  readonly problems: readonly string[];
}

/** The instances of other replicas, as messages of the replication protocol. */
export interface SavedPeerCopies {
  readonly savedAtWallMs: number;
  readonly messages: readonly Uint8Array[];
}

export interface PeerCopyStore {
  /** Reads `messages` incrementally. @throws MeshError STORAGE_FAILED, leaving the previous copies in place. */
  write(messages: Iterable<Uint8Array>, savedAtWallMs: number): Promise<void>;
}

export interface RegistryStore {
  /** Absent if the store persists nothing. */
  readonly peerCopies?: PeerCopyStore;
  /** Set if the store persists nothing, so that snapshots can be skipped. */
  readonly keepsNothing?: true;
  /** Whether the journal has outgrown the files that it updates, so that a new snapshot is worth its cost. Default: `false`. */
  readonly isJournalLong?: boolean;
  /** Makes the next snapshot keep the entries that are appended from now on. Default: it keeps those after its own start. */
  beginSnapshot?(): Promise<void>;
  /** Called once, before the first write. @throws MeshError STORAGE_FAILED when nothing can be read. */
  load(): LoadedState;
  /**
   * Resolves when the entry is on disk.
   * @throws MeshError STORAGE_FAILED when that is not certain: the decision must not be confirmed then.
   */
  appendJournal(entry: JournalEntry): Promise<void>;
  /**
   * Replaces the snapshot and drops the journal entries that were appended before this call.
   * `records` is read in slices and may change meanwhile: a changing record is saved with its old or
   * its new content.
   * @throws MeshError STORAGE_FAILED; the old snapshot and the journal are kept then.
   */
  writeSnapshot(records: Iterable<SnapshotRecord>, header: SnapshotHeader): Promise<void>;
  /** Waits for pending writes and unlocks the state directory for the next process. */
  close(): Promise<void>;
}
