import type { Health, Instance, ServiceDefaults } from "../shared/core/instance.ts";
import type { RegistrationWarning } from "../shared/core/registration-warning.ts";
import type { Destination, ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { StreamEnd } from "../shared/grpc/stream-end.ts";

/** Identifies one registration of an instance. An operator may leave `registrationId` empty to match any registration. */
export interface LeaseIdentifier {
  readonly namespace: string;
  readonly service: string;
  readonly instanceId: string;
  readonly registrationId: string;
}

export interface Registration {
  readonly instance: Instance;
  /** Service-wide defaults; `undefined` when this instance sets none. */
  readonly defaults: ServiceDefaults | undefined;
  /** The token from this process's previous registration; empty on the first registration. */
  readonly leaseToken: Uint8Array;
  /** The time since the registration was first sent, if no response has arrived. */
  readonly unansweredMs?: number;
  /** The time since the application's process started, if that is another process. */
  readonly processAgeMs?: number;
}

export type RegistrationResult =
  | {
      readonly kind: "accepted";
      readonly registrationId: string;
      readonly generation: number;
      readonly leaseToken: Uint8Array;
      readonly renewIntervalMs: number;
      readonly warnings?: readonly RegistrationWarning[];
    }
  | {
      readonly kind: "refused";
      /** A gRPC status code. */
      readonly code: number;
      /** `ErrorInfo.reason`, for example `SUPERSEDED`. */
      readonly reason: string;
      /** A human-readable error that names the invalid field. */
      readonly message: string;
    };

export interface AttachNotice {
  readonly lease: LeaseIdentifier;
  readonly kind: "superseded" | "reattach" | "evicted";
  /** Details of the notice, such as the registration that now has the instance id. */
  readonly detail: string;
}

/** Receives the messages of one Attach session, in order. */
export interface AttachListener {
  welcome(welcome: {
    readonly sessionId: string;
    readonly replicaId: string;
    readonly renewIntervalMs: number;
    /** The replicas known to the server; empty if the server does not list them. */
    readonly replicas: readonly ReplicaAddress[];
  }): void;
  /**
   * @param requestId the id passed to `register`; `results` are in the order of the registrations
   * @param isUnannounced whether this session's changes have yet to reach the other replicas
   */
  registered(
    requestId: number,
    results: readonly RegistrationResult[],
    isUnannounced?: boolean,
  ): void;
  deregistered(requestId: number): void;
  /** Called when the server acknowledges a heartbeat. */
  beat(isUnannounced?: boolean): void;
  notice(notice: AttachNotice): void;
  /** Called when the server is about to end the session. @param moveTo the id of the replica to try first, if any */
  drain(retryAfterMs: number, replicas: readonly ReplicaAddress[], moveTo?: string): void;
  /** The last callback, called exactly once unless the client has called `close`. */
  end(end: StreamEnd): void;
}

/** The client's side of one Attach session. Calls after its end have no effect. */
export interface AttachSession {
  /** At most 1,000 registrations per call. */
  register(requestId: number, registrations: readonly Registration[]): void;
  beat(sequence: number): void;
  health(reports: readonly { readonly lease: LeaseIdentifier; readonly health: Health }[]): void;
  deregister(requestId: number, leases: readonly LeaseIdentifier[]): void;
  /** Closes the session and its connection; its leases stay valid until they expire. */
  close(): void;
}

export interface AttachSource {
  open(
    destination: Destination,
    hello: { readonly clientId: string; readonly softwareVersion: string },
    listener: AttachListener,
  ): AttachSession;
}
