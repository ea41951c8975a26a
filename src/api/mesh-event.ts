import type { RemovalReason } from "../shared/core/endpoint.ts";
import type { ResourceName } from "../shared/core/resource.ts";

/**
 * `silent`: an instance's lease ran out, but the instance is kept. `frozen` and `thawed`: lease expiry was suspended or
 * resumed, for one service or for all. `to-backup` and `from-backup`: callers moved a service's requests to a backup, or
 * back. `applied` and `deleted`: a resource has changed. `crashed`: an instance was removed because its application ended
 * with an error code or by a fatal signal, without being asked to. `replica-lost`: a replica fell silent without a goodbye.
 */
export type MeshEventKind =
  | RemovalReason
  | "joined"
  | "crashed"
  | "healthy"
  | "unhealthy"
  | "silent"
  | "draining"
  | "undrained"
  | "frozen"
  | "thawed"
  | "to-backup"
  | "from-backup"
  | "applied"
  | "deleted"
  | "replica-restarted"
  | "replica-stopped"
  | "replica-lost";

/** A change to one instance, to lease expiry for many instances, to the use of a service's backup, to a resource, or to a replica. */
export interface MeshEvent {
  /** A sequence number that starts at 0 when the replica starts. */
  readonly number: number;
  /** Milliseconds since 1970. */
  readonly atMs: number;
  readonly kind: MeshEventKind;
  /** `""` if the event applies to all services. `service` is also `""` for the resource of a whole namespace. */
  readonly namespace: string;
  readonly service: string;
  /** `""` if the event applies to a whole service. */
  readonly instance: string;
  /** `HOST:PORT` of the instance; `""` for a whole service. */
  readonly address: string;
  /** The instance's lease duration; 0 if the event applies to a whole service. */
  readonly leaseMs: number;
  /** What the kind does not tell, such as an exit code, the result of a health check, or who changed a resource; or `""`. */
  readonly reason: string;
  /** Present only in `applied` and `deleted` events. */
  readonly resource?: ResourceName;
}
