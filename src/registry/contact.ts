/** A replica's connectivity to its peers, which determines whether its state is authoritative. */
export interface PeerContact {
  /** Whether the replica has all records of the reachable replicas. */
  readonly hasReachableRecords: boolean;
  /** Whether the replica reaches too few peers to know which replicas have failed. */
  readonly isIsolated: boolean;
  /** Whether clients may be connected to a replica whose heartbeats do not arrive. */
  readonly hasSilentPeer: boolean;
  /** Whether the replica receives from too few peers, or no peer receives from it. Either side may lack changes. */
  readonly isCutOff: boolean;
  /** Whether the replica has reached neither a peer nor JetStream since it started, and so may be partitioned. */
  readonly mayBeApart: boolean;
  /** Whether the replica is cut off and no peer's port responds. Its failed probes are then unreliable. */
  readonly isOffline: boolean;
  /** How long the replica has been cut off; 0 if it is not. */
  readonly cutOffMs: number;
  /**
   * Whether all peers have been reachable for several seconds, so that a silent client cannot be using an unreachable
   * replica. Ignores peers whose port is closed or that have been silent for ten minutes.
   */
  readonly hearsAll: boolean;
  /** Like `hearsAll`, but also requires stopped and long-silent peers, until they are forgotten after a day. */
  readonly hearsEveryone: boolean;
  /** Whether a change that this replica made at `changedAtMs` (monotonic) can reach the clients of all replicas. */
  isShared(changedAtMs: number): boolean;
}

export const STANDALONE_CONTACT: PeerContact = {
  hasReachableRecords: true,
  isIsolated: false,
  hasSilentPeer: false,
  isCutOff: false,
  mayBeApart: false,
  isOffline: false,
  cutOffMs: 0,
  hearsAll: true,
  hearsEveryone: true,
  isShared: () => true,
};
