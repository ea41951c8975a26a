/** Leader election, for jobs that only one replica may do. */
export interface LeaderElection {
  /**
   * Returns this replica's term number while it leads, else `undefined`. Each write carries the term, and receivers
   * reject older terms. This stops a former leader that was paused between checking its term and writing.
   */
  term(): number | undefined;
  /** The id of the leader known to this replica; `""` if there is none. */
  readonly leader: string;
  /** See `LeaderLeaseStore.lacksQuorum`. */
  readonly lacksQuorum?: boolean;
  /** Resigns, so that another replica can lead without waiting for the term to expire. */
  close(): Promise<void>;
}

/** Stores one value in a replicated store, with a revision that grows with each write. */
export interface LeaderLeaseStore {
  /** Reads the lease; `undefined` if never written. @throws LaterFormatError, or Error if the store does not respond */
  read(): Promise<{ readonly revision: number; readonly value: string } | undefined>;
  /**
   * Compare-and-set.
   * @param previous the expected current revision, 0 for none.
   * @returns the new revision, or `undefined` when the current revision differs.
   * @throws Error when the outcome is unknown
   */
  write(value: string, previous: number): Promise<number | undefined>;
  /** Whether the store may have lost its quorum: it has not responded yet, or did not respond to the last request. */
  lacksQuorum?(): boolean;
  close(): Promise<void>;
}
