/**
 * `disconnected`: no connection to NATS. `no-jetstream`: JetStream is disabled. `no-quorum`: too few of its
 * servers answer. `storage-full`: there is no room for a change. `replaced`: the store was deleted and created
 * again. `forbidden`: permission is missing.
 */
export type PolicyProblemKind =
  | "disconnected"
  | "no-jetstream"
  | "no-quorum"
  | "storage-full"
  | "replaced"
  | "forbidden"
  | "other";

/** The replication state of a cluster's policy store, as of the last check. */
export interface PolicyReplication {
  readonly wanted: number;
  /** The number of copies that are up to date, including the leader's copy. */
  readonly current: number;
  /** The number of known servers, which is the maximum number of copies. */
  readonly serverCount: number;
}

export interface PolicyStoreState {
  readonly kind: "memory" | "file" | "nats";
  /** A file path or bucket name; `""` for memory. */
  readonly where: string;
  readonly isWritable: boolean;
  /** The current problem and what an operator should do; `""` when there is none. */
  readonly problem: string;
  /** Set when there is a problem. */
  readonly problemKind?: PolicyProblemKind;
  /** Set when other servers store the policies, and their state is known. */
  readonly copies?: PolicyReplication;
  /** A limitation of this kind of store that writers should know; `""` when there is none. */
  readonly note: string;
}
