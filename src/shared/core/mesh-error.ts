/**
 * A failure that its receiver can act on. Each code is an `ErrorInfo.reason` on the wire;
 * `shared/grpc/status.ts` maps each to exactly one gRPC status.
 */
export type MeshErrorCode =
  | "INVALID_ARGUMENT"
  | "SERVICE_NOT_FOUND"
  | "INSTANCE_NOT_FOUND"
  | "LEASE_NOT_FOUND"
  /** The service has no policy, or the policy has no such revision. */
  | "POLICY_NOT_FOUND"
  | "RESOURCE_NOT_FOUND"
  /** The resource changed after the caller read it. */
  | "ETAG_MISMATCH"
  /** The change conflicts with the state of the service's rollout. */
  | "ROLLOUT_CONFLICT"
  /** Another process holds the instance id, or was the last to hold it. */
  | "SUPERSEDED"
  /** An operator evicted the process, or a client deregistered it. The process may not register again. */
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
  | "TIMEOUT"
  /** A port is in use, or the address does not belong to this machine. */
  | "LISTEN_FAILED"
  /** No endpoint of the service can serve the request. This code and the next three occur only in the library. */
  | "NO_ENDPOINT"
  /** An endpoint could not be reached, or closed the connection early. */
  | "ENDPOINT_FAILED"
  /** This process has already registered an instance with that id. */
  | "ALREADY_REGISTERED"
  /** The mesh was closed. */
  | "CLOSED"
  | "INTERNAL";

export interface FieldViolation {
  readonly field: string;
  readonly description: string;
}

export interface MeshErrorDetail {
  readonly violations?: readonly FieldViolation[];
  readonly quota?: { readonly subject: string; readonly description: string };
  readonly retryAfterMs?: number;
  /** Machine-readable details, sent as `ErrorInfo.metadata`. */
  readonly info?: Readonly<Record<string, string>>;
  /** Whether restarting the program would fail with the same error until an operator acts. Not sent to clients. */
  readonly isPermanent?: boolean;
  readonly cause?: unknown;
}

/** An error with a machine-readable `code`, and a `message` that tells people what happened, why, and what to do. */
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

/** Returns a rejection handler that rethrows all but a `MeshError` with one of `codes`. Without codes, any code counts. */
export function ignoreMeshError(...codes: MeshErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof MeshError)) throw error;
    if (codes.length > 0 && !codes.includes(error.code)) throw error;
  };
}

/** Also recognizes an error of another realm. Under Jest, Node's own errors are not instances of `Error`. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}

export function errorMessage(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
