import type { Address, Locality, Metadata, Port } from "./instance.ts";
import type { InstanceId, RegistrationId } from "./names.ts";

/** How agents treat an endpoint. `suspect`: its lease ran out while expiry is frozen; it is still picked. */
export type EndpointState = "healthy" | "unhealthy" | "suspect" | "draining";

/** Why an endpoint was removed. */
export type RemovalReason = "deregistered" | "expired" | "superseded" | "evicted";

/** Orders what one process has registered and reported, across replicas. Earlier numbers are more significant. */
export type ContentVersion = readonly number[];

/** An instance as agents see it. Immutable: a change makes a new one. */
export interface Endpoint {
  readonly id: InstanceId;
  /** Identifies the process: balancing state is kept per (id, registrationId). */
  readonly registrationId: RegistrationId;
  readonly address: Address;
  /** The first one is the default. */
  readonly ports: readonly Port[];
  /** 0..10000: as registered or as an operator set it, adjusted by load and slow start. */
  readonly weight: number;
  /** 0 serves first. */
  readonly priority: number;
  readonly locality: Locality;
  readonly state: EndpointState;
  readonly metadata: Metadata;
  /** The server's 64-bit hash of everything above. */
  readonly hash: bigint;
  /** Incremented by each operator decision (drain, undrain). */
  readonly operatorRevision: number;
  /** Orders the processes of one id across replicas: the newer one has the larger number. 0 or absent when unknown. */
  readonly firstRegistered?: number;
  readonly contentVersion?: ContentVersion | undefined;
  /** In the control plane only: see `Instance.native`. */
  readonly native?: string | undefined;
}

/** A removed endpoint, with the reason. */
export interface Removal {
  readonly id: InstanceId;
  readonly registrationId: RegistrationId;
  readonly reason: RemovalReason;
  /** The last version of an expired endpoint. */
  readonly contentVersion?: ContentVersion | undefined;
}
