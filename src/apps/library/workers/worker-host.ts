import type { WorkerGroup } from "./worker-group.ts";

export interface GroupStore {
  /**
   * Changes the group atomically. `change` may run twice, so it must have no effects.
   * @returns the new state; `undefined` if the store is busy
   * @throws Node's error
   */
  update(change: (group: WorkerGroup) => WorkerGroup): WorkerGroup | undefined;
}

/** The keep-alive connections of this process's HTTP/1 servers. */
export interface KeptConnections {
  readonly count: number;
  /** Makes every further response close its connection. */
  retire(): void;
  stop(): void;
}

/** The I/O of a process that is a worker of `node:cluster`. */
export interface WorkerHost {
  readonly pid: number;
  readonly canShareInboundPorts: boolean;
  /** Monotonic time that is comparable between the processes of this machine. */
  machineMs(): number;
  isRunning(pid: number): boolean;
  /** False once the worker has left the cluster, which closes its servers. */
  isConnected(): boolean;
  /** Opens the state of the primary's workers that use the same name. @throws Error if no directory is usable */
  openStore(name: string): GroupStore;
  watchConnections(): KeptConnections;
}
