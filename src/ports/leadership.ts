/** Leader election, for jobs that only one replica may do. */
export interface Leadership {
  /**
   * This replica's term number while it leads, else `undefined`. Every write of the job carries it, and
   * receivers reject lower terms than they have seen, so that a former leader that was paused between
   * the check and the write does no harm.
   */
  term(): number | undefined;
  /** The leading replica as far as this one knows; `""` for none. */
  readonly leader: string;
  /** See `LeaseCell.lacksQuorum`. */
  readonly lacksQuorum?: boolean;
  /** Resigns, so that another replica can lead without waiting for the term to expire. */
  close(): Promise<void>;
}

/** One value in a quorum store, with a revision that grows with each write. */
export interface LeaseCell {
  /** `undefined` when it was never written. @throws LaterFormatError, or Error without an answer */
  read(): Promise<{ readonly revision: number; readonly value: string } | undefined>;
  /**
   * Compare-and-set.
   * @param previous the expected current revision, 0 for none.
   * @returns the new revision, or `undefined` when the current revision differs.
   * @throws Error when the outcome is unknown
   */
  write(value: string, previous: number): Promise<number | undefined>;
  /** The store has not answered yet, or did not the last time: most of its servers may be on another side of the network. */
  lacksQuorum?(): boolean;
  close(): Promise<void>;
}
