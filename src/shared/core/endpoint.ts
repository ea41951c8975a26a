import type { Address, Locality, Metadata, Port } from "./instance.ts";
import type { BackendEndpointTls } from "./mesh-tls.ts";
import type { InstanceId, RegistrationId } from "./names.ts";

/** An endpoint's routing state. `suspect`: the lease ran out while expiry was suspended. It still gets requests. */
export type EndpointState = "healthy" | "unhealthy" | "suspect" | "draining";

export type RemovalReason = "deregistered" | "expired" | "superseded" | "evicted";

/** Orders the states of one process across replicas. Compared lexicographically. */
export type ContentVersion = readonly number[];

/** An instance as agents see it. Immutable: each change creates a new object. */
export interface Endpoint {
  readonly id: InstanceId;
  /** Identifies the process: balancing state is kept per (id, registrationId). */
  readonly registrationId: RegistrationId;
  readonly address: Address;
  /** The first port is the default. */
  readonly ports: readonly Port[];
  /** 0..10000: as registered or as an operator set it, adjusted by load and slow start. */
  readonly weight: number;
  /** Lower numbers are preferred; 0 is the highest priority. */
  readonly priority: number;
  readonly locality: Locality;
  readonly state: EndpointState;
  /** Marks a draining endpoint that is not even a last resort. */
  readonly isInMaintenance?: boolean | undefined;
  readonly metadata: Metadata;
  /** The server's 64-bit hash of the fields above. */
  readonly hash: bigint;
  /** Incremented by each operator decision (drain, undrain). */
  readonly operatorRevision: number;
  /** Orders the processes of one id across replicas; a newer process has a larger number. 0 or absent if unknown. */
  readonly firstRegistered?: number;
  readonly contentVersion?: ContentVersion | undefined;
  /** Set only in the control plane: see `Instance.native`. */
  readonly native?: string | undefined;
  /** Set for an endpoint of an ExternalService. Such endpoints are never sent or saved. */
  readonly external?: {
    /** `undefined` for plaintext. */
    readonly tls: BackendEndpointTls | undefined;
    /** The value of the Host header. */
    readonly authority: string;
  };
}

export interface EndpointRemoval {
  readonly id: InstanceId;
  readonly registrationId: RegistrationId;
  readonly reason: RemovalReason;
  /** The last version of an expired endpoint. */
  readonly contentVersion?: ContentVersion | undefined;
}

/** Whether a drain may rely on this endpoint to take over requests. Replicas and agents must agree on this rule. */
export function canTakeOver({ state, weight }: Endpoint): boolean {
  return (state === "healthy" || state === "suspect") && weight > 0;
}
