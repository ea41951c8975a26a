import type { ProcessRecord } from "../history.ts";
import type { Mesh } from "../mesh.ts";

/** A process that is to be registered. */
export interface Registrant {
  readonly mesh: Mesh;
  readonly record: ProcessRecord;
  /** Whose replica it tries first. */
  readonly zone: number;
  /** Whether it knows only that replica, as a client of Consul usually does. */
  readonly isPinned: boolean;
}

/** Keeps one process registered, and notes in its record what replicas confirm. */
export interface Registrar {
  /** Deregisters it. */
  leave(): Promise<void>;
  /** Ends without a word. */
  crash(): Promise<void>;
  /** Whether a call without an answer may still take effect, also on a later process of the same id. */
  readonly isInDoubt: boolean;
}

/** The lease or TTL of all clients, as short as their users set it. */
export const LEASE_MS = 15_000;

/** Between two reports. */
export const REPORT_MS = 2_500;
