import type { ReasonFlag } from "../../../../proxy/exchange.ts";
import { MeshError, type MeshErrorCode } from "../../../../shared/core/mesh-error.ts";
import { isApplicationFault } from "./attempt-error.ts";
import type { OutgoingRequestBody } from "./dispatch-body.ts";

const CODES: Readonly<Record<ReasonFlag, MeshErrorCode>> = {
  NR: "SERVICE_NOT_FOUND",
  UH: "NO_ENDPOINT",
  UF: "ENDPOINT_FAILED",
  UR: "ENDPOINT_FAILED",
  UP: "ENDPOINT_FAILED",
  UT: "TIMEOUT",
  UA: "ENDPOINT_FAILED",
  UO: "LIMIT_REACHED",
  DC: "INTERNAL",
  DT: "TIMEOUT",
  AD: "PERMISSION_DENIED",
  FI: "ENDPOINT_FAILED",
  RD: "INTERNAL",
  RL: "LIMIT_REACHED",
  BR: "INVALID_ARGUMENT",
};

/**
 * Converts a rejected request to an error. The message is what an HTTP client would get, without the status.
 *
 * @param cause the HTTP client's error from the last attempt.
 */
export function rejectionToMeshError(
  reason: ReasonFlag,
  message: string,
  cause: Error | undefined,
): MeshError {
  const detail = { info: { reason }, ...(cause && { cause }) };
  return new MeshError(CODES[reason], message.replace(/^\d{3}: /, ""), detail);
}

/** Returns the error if the application caused it, by an invalid request or a failing body stream. */
export function applicationCausedError(
  error: Error,
  body: OutgoingRequestBody | undefined,
): Error | undefined {
  if (body?.fault !== undefined) return body.fault;
  return isApplicationFault(error) ? error : undefined;
}

export function meshClosedAbortError(host: string, cause: Error | undefined): MeshError {
  const message = `the request to ${host} was cut: the mesh was closed and did not wait longer for it; give close() more time`;
  return new MeshError("CLOSED", message, cause && { cause });
}

export function truncatedResponseMessage(host: string, detail: string): string {
  return `the response of ${host} broke off: ${detail}. What came is not the whole; the request may have been carried out.`;
}
