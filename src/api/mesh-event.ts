import type { RemovalReason } from "../shared/core/endpoint.ts";

/**
 * `silent`: an instance's lease ran out, but the instance is kept. `frozen` and `thawed`: lease expiry was suspended or
 * resumed, for one service or for all.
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
  | "thawed";

/** A change to one instance, or to lease expiry for many instances. */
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
  /** Why lease expiry is frozen, in a `frozen` event; `""` in all other events. */
  readonly reason: string;
}
