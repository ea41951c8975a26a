/**
 * A failure that its receiver can act on. Each code is an `ErrorInfo.reason` on the wire;
 * `io/grpc/status.ts` maps each to exactly one gRPC status.
 */
export type MeshErrorCode =
  | "INVALID_ARGUMENT"
  | "SERVICE_NOT_FOUND"
  | "INSTANCE_NOT_FOUND"
  | "LEASE_NOT_FOUND"
  /** The service has no policy, or the policy no such revision. */
  | "POLICY_NOT_FOUND"
  | "RESOURCE_NOT_FOUND"
  /** The resource changed after the caller read it. */
  | "ETAG_MISMATCH"
  /** A change does not fit the state of the service's rollout. */
  | "ROLLOUT_CONFLICT"
  /** Another process holds the id, or held it last. */
  | "SUPERSEDED"
  /** An operator evicted the process, or a client deregistered it: it may not come back. */
  | "EVICTED"
  | "LIMIT_REACHED"
  | "PERMISSION_DENIED"
  | "UNAUTHENTICATED"
  | "DRAINING"
  /** This replica has not caught up with its peers, so it cannot rule out that the resource exists. */
  | "NOT_SYNCED"
  /** The replica had no CPU time for the call, and did not process it. */
  | "OVERLOADED"
  | "PROTOCOL_VIOLATION"
  | "SLOW_WATCHER"
  | "STORAGE_FAILED"
  /** The server is too old to know the call. Seen by clients only. */
  | "UNIMPLEMENTED"
  /** No connection to the address: refused, no route, or no such name. Seen by clients only. */
  | "UNREACHABLE"
  /** No answer within the time limit. */
  | "TIMEOUT"
  /** A port is in use, or the address does not belong to this machine. */
  | "LISTEN_FAILED"
  /** No endpoint of the service can take a request. This code and the next three occur in the library only. */
  | "NO_ENDPOINT"
  /** An endpoint could not be reached, or closed the connection early. */
  | "ENDPOINT_FAILED"
  /** This process has already registered an instance with that id. */
  | "ALREADY_REGISTERED"
  /** The mesh was closed. */
  | "CLOSED"
  | "INTERNAL";

/** One bad field of a request: its path, and what is wrong with it. */
export interface FieldViolation {
  readonly field: string;
  readonly description: string;
}

export interface MeshErrorDetail {
  readonly violations?: readonly FieldViolation[];
  /** Subject and limit of a quota that was reached. */
  readonly quota?: { readonly subject: string; readonly description: string };
  /** How long to wait before retrying. */
  readonly retryAfterMs?: number;
  /** For programs: becomes `ErrorInfo.metadata`. */
  readonly info?: Readonly<Record<string, string>>;
  /** A program that fails to start with this error fails again until an operator acts. Not sent to clients. */
  readonly isPermanent?: boolean;
  readonly cause?: unknown;
}

/** `code` is for programs, `message` for people: what happened, why, and what to do. */
export class MeshError extends Error {
  override readonly name = "MeshError";
  readonly code: MeshErrorCode;
  readonly detail: MeshErrorDetail;

  constructor(code: MeshErrorCode, message: string, detail: MeshErrorDetail = {}) {
    super(message, detail.cause === undefined ? undefined : { cause: detail.cause });
    this.code = code;
    this.detail = detail;
  }
}

/** The message of whatever was thrown. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
