import type { RemovalReason } from "../shared/core/endpoint.ts";

/**
 * `silent`: an instance's lease ran out, but the instance is kept. `frozen` and `thawed`: lease expiry was suspended or
 * resumed, for one service or for all. `to-backup` and `from-backup`: callers moved a service's requests to a backup, or
 * back.
 */
export type MeshEventKind =
  | RemovalReason
  | "joined"
  | "healthy"
  | "unhealthy"
  | "silent"
  | "draining"
  | "undrained"
  | "frozen"
  | "thawed"
  | "to-backup"
  | "from-backup";

/** A change to one instance, to lease expiry for many instances, or to the use of a service's backup. */
export interface MeshEvent {
  /** A sequence number that starts at 0 when the replica starts. */
  readonly number: number;
  /** Milliseconds since 1970. */
  readonly atMs: number;
  readonly kind: MeshEventKind;
  /** `""` if a `frozen` or `thawed` event applies to all services. */
  readonly namespace: string;
  readonly service: string;
  /** `""` if the event applies to a whole service. */
  readonly instance: string;
  /** `HOST:PORT` of the instance; `""` for a whole service. */
  readonly address: string;
  /** The instance's lease duration; 0 if the event applies to a whole service. */
  readonly leaseMs: number;
  /** Why lease expiry is frozen, or which caller moved its requests and why; `""` in all other events. */
  readonly reason: string;
}
