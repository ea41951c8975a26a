import type { AttemptEndReason } from "../../../../proxy/core/outcome.ts";
import {
  classifyConnectError,
  errorCodeAndMessage,
} from "../../../../shared/network/error-text.ts";
import {
  BROKEN_ERROR_TEXT,
  BROKEN_HEADER_TOKEN,
  NOT_SENT_ERROR_TEXT,
  NOT_SENT_HEADER_TOKEN,
} from "../../../../shared/network/forwarded-failure.ts";

export interface AttemptFailure {
  readonly end: AttemptEndReason;
  readonly detail: string;
}

/** The abort reason for an attempt that reached the endpoint's agent, but not the endpoint itself. */
const NOT_SENT_ERROR = new Error(NOT_SENT_ERROR_TEXT);

/** The abort reason for an attempt whose connection broke between the endpoint's agent and the endpoint. */
const BROKEN_ERROR = new Error(BROKEN_ERROR_TEXT);

/** Shared by all requests: its stack is never read, and creating an error costs microseconds. */
export const ATTEMPT_OVER = new Error("the attempt is over");

/** Returns the abort reason if the endpoint's agent has sent the response only to report a failed connection. */
export function forwardedFailureOf({
  connection,
}: Readonly<Record<string, string | string[] | undefined>>): Error | undefined {
  if (connection?.includes(NOT_SENT_HEADER_TOKEN)) return NOT_SENT_ERROR;
  return connection?.includes(BROKEN_HEADER_TOKEN) ? BROKEN_ERROR : undefined;
}

/**
 * @param wasSent whether any byte of the request may have been sent.
 * @param wasRelayed whether the client has seen a part of the response.
 */
export function classifyAttemptError(
  error: unknown,
  wasSent: boolean,
  wasRelayed: boolean,
): AttemptFailure {
  if (error === NOT_SENT_ERROR) return { end: "connect-failed", detail: NOT_SENT_ERROR_TEXT };
  const { code, message } = errorCodeAndMessage(error);
  const detail = code === "" ? message : `${message} (${code})`;
  if (wasRelayed) return { end: "truncated", detail };
  if (!wasSent) return { end: classifyConnectError(error), detail };
  if (isUnprocessed(error, message)) return { end: "refused", detail };
  switch (code) {
    case "UND_ERR_HEADERS_TIMEOUT":
    case "UND_ERR_BODY_TIMEOUT":
      return { end: "timed-out", detail };
    case "UND_ERR_HEADERS_OVERFLOW":
    case "ERR_HTTP2_ERROR":
    case "ERR_INVALID_CHAR":
    case "ERR_HTTP_INVALID_STATUS_CODE":
      return { end: "protocol-error", detail };
    default:
      return { end: isParserError(error, code) ? "protocol-error" : "reset", detail };
  }
}

const REFUSED_STREAM = 7;

/** Matches two undici errors that have no code: a stream above a GOAWAY's last id, and unsent HEADERS. */
const UNPROCESSED = /^HTTP\/2: "(GOAWAY" frame received|frameError" received - type 1,)/;

/** Whether HTTP/2 guarantees that the endpoint has not processed the request. Source: RFC 9113, 8.7. */
function isUnprocessed(error: unknown, message: string): boolean {
  const { http2ErrorCode } = Object(error) as { http2ErrorCode?: number };
  return http2ErrorCode === REFUSED_STREAM || UNPROCESSED.test(message);
}

/** Node's parser errors have a code. undici's may have none, and are recognized by their name. */
function isParserError(error: unknown, code: string): boolean {
  return code.startsWith("HPE_") || (error instanceof Error && error.name === "HTTPParserError");
}

/** Requests that undici refuses to send: an invalid header, `Expect`, or a body that contradicts its length. */
const PROGRAM_FAULTS: ReadonlySet<string> = new Set([
  "UND_ERR_INVALID_ARG",
  "UND_ERR_NOT_SUPPORTED",
  "UND_ERR_REQ_CONTENT_LENGTH_MISMATCH",
]);

export function isApplicationFault(error: unknown): boolean {
  return PROGRAM_FAULTS.has(errorCodeAndMessage(error).code);
}
