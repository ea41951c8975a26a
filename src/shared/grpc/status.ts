import { status as Code, Metadata } from "@grpc/grpc-js";
import { Status } from "../../gen/google/rpc/status.ts";
import { MeshError, type MeshErrorCode } from "../core/mesh-error.ts";
import { decodeErrorDetails, encodeErrorDetails } from "./error-details.ts";

/** The trailer that carries a `google.rpc.Status`. Source: grpc-go and every other gRPC implementation. */
export const DETAILS_KEY = "grpc-status-details-bin";

/** The size limit of an encoded status: 4 KiB in base64. Proxies limit all headers together to about 8 KiB. */
const MAX_STATUS_BYTES = 3072;

/** The maximum length of `grpc-message` before percent-encoding, which triples the size of non-ASCII text. */
const MAX_MESSAGE_CHARACTERS = 500;

/** The gRPC status of each error code. `satisfies` turns a missing code into a compile error. */
const GRPC_CODES = {
  INVALID_ARGUMENT: Code.INVALID_ARGUMENT,
  SERVICE_NOT_FOUND: Code.NOT_FOUND,
  INSTANCE_NOT_FOUND: Code.NOT_FOUND,
  LEASE_NOT_FOUND: Code.NOT_FOUND,
  POLICY_NOT_FOUND: Code.NOT_FOUND,
  RESOURCE_NOT_FOUND: Code.NOT_FOUND,
  SUPERSEDED: Code.ABORTED,
  EVICTED: Code.ABORTED,
  ETAG_MISMATCH: Code.ABORTED,
  ROLLOUT_CONFLICT: Code.FAILED_PRECONDITION,
  LIMIT_REACHED: Code.RESOURCE_EXHAUSTED,
  SLOW_WATCHER: Code.RESOURCE_EXHAUSTED,
  PERMISSION_DENIED: Code.PERMISSION_DENIED,
  UNAUTHENTICATED: Code.UNAUTHENTICATED,
  DRAINING: Code.UNAVAILABLE,
  NOT_SYNCED: Code.UNAVAILABLE,
  OVERLOADED: Code.UNAVAILABLE,
  // Retryable: another replica can serve the call now, and this replica can once its disk has space.
  STORAGE_FAILED: Code.UNAVAILABLE,
  PROTOCOL_VIOLATION: Code.FAILED_PRECONDITION,
  UNREACHABLE: Code.UNAVAILABLE,
  TIMEOUT: Code.DEADLINE_EXCEEDED,
  UNIMPLEMENTED: Code.UNIMPLEMENTED,
  LISTEN_FAILED: Code.UNAVAILABLE,
  NO_ENDPOINT: Code.UNAVAILABLE,
  ENDPOINT_FAILED: Code.UNAVAILABLE,
  ALREADY_REGISTERED: Code.ALREADY_EXISTS,
  CLOSED: Code.FAILED_PRECONDITION,
  INTERNAL: Code.INTERNAL,
} as const satisfies Record<MeshErrorCode, Code>;

/** Error code by gRPC status, for peers that send no details: proxies, older programs and grpc-js itself. */
const WITHOUT_DETAILS: Readonly<Partial<Record<Code, MeshErrorCode>>> = {
  // CANCELLED comes from a server that was forced to stop. This client's own cancellations are handled earlier.
  [Code.CANCELLED]: "UNREACHABLE",
  [Code.UNAVAILABLE]: "UNREACHABLE",
  [Code.INVALID_ARGUMENT]: "INVALID_ARGUMENT",
  [Code.DEADLINE_EXCEEDED]: "TIMEOUT",
  [Code.RESOURCE_EXHAUSTED]: "LIMIT_REACHED",
  [Code.PERMISSION_DENIED]: "PERMISSION_DENIED",
  [Code.UNAUTHENTICATED]: "UNAUTHENTICATED",
  [Code.UNIMPLEMENTED]: "UNIMPLEMENTED",
};

/** The error type of grpc-js's callbacks and `error` events. */
export interface GrpcServiceError {
  readonly code: Code;
  readonly details: string;
  readonly metadata: Metadata;
}

export function grpcCode(code: MeshErrorCode): Code {
  return GRPC_CODES[code];
}

/**
 * Converts an error to a gRPC failure with code, message and machine-readable details. An error that is not a MeshError
 * becomes INTERNAL without its text, which might contain secrets.
 */
export function toServiceError(error: unknown): GrpcServiceError {
  const known = error instanceof MeshError ? error : unexpected();
  const code = GRPC_CODES[known.code];
  const details = known.message.slice(0, MAX_MESSAGE_CHARACTERS).toWellFormed();
  const metadata = new Metadata();
  metadata.set(DETAILS_KEY, Buffer.from(statusBytes(code, details, known)));
  return { code, details, metadata };
}

function unexpected(): MeshError {
  return new MeshError("INTERNAL", "the server failed unexpectedly; its log has the cause");
}

/** Encodes the status with as many details as fit. The first detail, ErrorInfo, is always included. */
function statusBytes(code: Code, message: string, error: MeshError): Uint8Array {
  const details = encodeErrorDetails(error);
  for (let count = details.length; ; count--) {
    const bytes = Status.encode({ code, message, details: details.slice(0, count) }).finish();
    if (bytes.length <= MAX_STATUS_BYTES || count <= 1) return bytes;
  }
}

/** Uses the server's error code and details if present, and otherwise the closest match for the gRPC code. */
export function fromServiceError(error: unknown): MeshError {
  if (error instanceof MeshError) return error;
  if (!isServiceFailure(error)) {
    return new MeshError("INTERNAL", `the call failed unexpectedly: ${error}`, { cause: error });
  }
  const [bytes] = error.metadata?.get(DETAILS_KEY) ?? [];
  const described = typeof bytes === "object" ? decodeErrorDetails(bytes) : undefined;
  if (described !== undefined && isMeshErrorCode(described.reason)) {
    return new MeshError(described.reason, error.details, described.detail);
  }
  return new MeshError(WITHOUT_DETAILS[error.code] ?? "INTERNAL", error.details, { cause: error });
}

function isMeshErrorCode(reason: string): reason is MeshErrorCode {
  return Object.hasOwn(GRPC_CODES, reason);
}

function isServiceFailure(error: unknown): error is GrpcServiceError & { metadata?: Metadata } {
  if (typeof error !== "object" || error === null) return false;
  if (!("code" in error && "details" in error)) return false;
  return typeof error.code === "number" && typeof error.details === "string";
}
