/** The messages between the fleet's worker process and its parent. */

/** One process of an instance. */
export interface InstanceProcess {
  readonly service: string;
  readonly id: string;
  readonly registrationId: string;
}

export type FleetCommand =
  | {
      readonly type: "start";
      /** The host on which instances listen. */
      readonly host: string;
      /** The replica addresses of each client. */
      readonly clients: readonly (readonly string[])[];
      readonly leaseMs: number;
    }
  /** Starts the instances' HTTP servers, and registers them through the client with that index. */
  | {
      readonly type: "register";
      readonly client: number;
      readonly registrations: readonly InstanceProcess[];
    }
  | { readonly type: "deregister"; readonly client: number; readonly registration: InstanceProcess }
  | {
      readonly type: "health";
      readonly client: number;
      readonly registration: InstanceProcess;
      readonly isHealthy: boolean;
    }
  /** Simulates a process exit: closes the instance's port, and removes the instance from its client. */
  | { readonly type: "end"; readonly client: number; readonly registration: InstanceProcess };

export type FleetWorkerEvent =
  /** A registration's status changed at its client. See `RegistrationStatus`. */
  | { readonly type: "status"; readonly registrationId: string; readonly status: string }
  /** A replica confirmed the deregistration. */
  | { readonly type: "deregistered"; readonly registrationId: string }
  /** A client attached to a different replica. `replicaId` is `""` if it disconnected. */
  | { readonly type: "attached"; readonly client: number; readonly replicaId: string };

export interface FleetReport {
  readonly events: readonly FleetWorkerEvent[];
}
