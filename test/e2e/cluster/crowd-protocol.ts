/** The messages between a watcher worker process and its parent. */

export interface StartWatchersCommand {
  readonly type: "start";
  readonly watchers: readonly {
    readonly id: string;
    /** The replica addresses that the watcher is configured with. */
    readonly replicas: readonly string[];
    readonly services: readonly string[];
  }[];
}

/** A change in a watcher's endpoint list. */
export interface ListChange {
  readonly kind: "added" | "removed" | "changed";
  readonly service: string;
  readonly id: string;
  readonly registrationId: string;
  readonly isDraining: boolean;
  /** Whether the endpoint was removed because its lease expired. */
  readonly isExpired: boolean;
}

export interface WatcherEvent {
  readonly watcher: string;
  /** The changes in the order observed. Within one update, removals come before additions. */
  readonly changes: readonly ListChange[];
  /** A description of the update that caused the changes. */
  readonly by: string;
}

/** A watcher connected to a different replica. `replicaId` is `""` if it disconnected. */
export interface WatcherMove {
  readonly watcher: string;
  readonly replicaId: string;
}

export interface WatcherWorkerReport {
  readonly events: readonly WatcherEvent[];
  readonly moves: readonly WatcherMove[];
}
