/** How far a replica can speak for its cluster. */
export interface Contact {
  /** It hears too few of the others, or none hears it: it may lack their changes, and they may lack its own. */
  readonly isCutOff: boolean;
  /** It has just started, and has met neither a peer nor JetStream: its NATS server may be the one that is cut off. */
  readonly mayBeApart: boolean;
  /** It is cut off, and no other replica's port responds either: what else it cannot reach may be well. */
  readonly isOffline: boolean;
  /** For how long it has been cut off; 0 while it is not. */
  readonly cutOffMs: number;
  /**
   * A client that is silent here is not speaking to another replica instead: all have been heard for some seconds,
   * apart from those whose port is closed, or that have been silent for ten minutes.
   */
  readonly hearsAll: boolean;
  /** The same, also for those, until they are forgotten after a day. */
  readonly hearsEveryone: boolean;
  /** Whether the clients of all replicas can learn of what this one changed at that time (monotonic). */
  isShared(changedAtMs: number): boolean;
}

/** Of a replica that runs alone. */
export const ALONE: Contact = {
  isCutOff: false,
  mayBeApart: false,
  isOffline: false,
  cutOffMs: 0,
  hearsAll: true,
  hearsEveryone: true,
  isShared: () => true,
};
