import { MeshError, type MeshErrorCode } from "../../../../core/model/mesh-error.ts";
import type { ReasonFlag } from "../../../../ports/exchange.ts";

/** Error codes for requests without a response, by reason. */
const CODES: Readonly<Record<ReasonFlag, MeshErrorCode>> = {
  NR: "SERVICE_NOT_FOUND",
  UH: "NO_ENDPOINT",
  UF: "ENDPOINT_FAILED",
  UR: "ENDPOINT_FAILED",
  UP: "ENDPOINT_FAILED",
  UT: "TIMEOUT",
  UO: "LIMIT_REACHED",
  DC: "INTERNAL",
  DT: "TIMEOUT",
  AD: "PERMISSION_DENIED",
  BR: "INVALID_ARGUMENT",
};

/**
 * A rejected request as an error, with the message that an HTTP client would get, without the status.
 *
 * @param cause the HTTP client's error from the last attempt.
 */
export function failureOf(
  reason: ReasonFlag,
  message: string,
  cause: Error | undefined,
): MeshError {
  const detail = { info: { reason }, ...(cause && { cause }) };
  return new MeshError(CODES[reason], message.replace(/^\d{3}: /, ""), detail);
}
