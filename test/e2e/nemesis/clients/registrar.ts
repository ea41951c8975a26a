import type { ProcessRecord } from "../history.ts";
import type { NemesisMesh } from "../mesh.ts";

/** A process that is to be registered. */
export interface RegistrarOptions {
  readonly mesh: NemesisMesh;
  readonly record: ProcessRecord;
  /** The zone whose replica the client tries first. */
  readonly zone: number;
  /** Whether the client uses only its own zone's replica, as Consul clients usually do. */
  readonly isPinned: boolean;
}

/** Keeps one process registered, and adds the replicas' confirmations to the process's record. */
export interface Registrar {
  leave(): Promise<void>;
  /** Stops the client without deregistering the instance. */
  crash(): Promise<void>;
  /** Whether an unanswered call may still take effect, possibly on a later process with the same id. */
  readonly isInDoubt: boolean;
}

/** The lease or TTL of all clients: the shortest value in common use. */
export const LEASE_MS = 15_000;

export const HEARTBEAT_MS = 2_500;
