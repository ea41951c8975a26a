/** The size of the simulated mesh. */
export interface MeshSize {
  readonly services: number;
  /** The number of instances per service. */
  readonly instances: number;
  /** The number of Attach sessions that hold the instances' leases. */
  readonly clients: number;
  readonly watchers: number;
  /** The number of services per watcher. A few watchers watch all services instead. */
  readonly servicesAWatcher: number;
  readonly leaseMs: number;
}
