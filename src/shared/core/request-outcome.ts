import type { AttemptOutcome } from "./attempt-outcome.ts";

/** How a request ended for its caller, after all retries. The names are used as metric labels. */
export const REQUEST_OUTCOMES = [
  "success",
  "client_error",
  "server_error",
  "refused",
  "abandoned",
  "no_response",
] as const;

export type RequestOutcome = (typeof REQUEST_OUTCOMES)[number];

export type OutcomeCounts = Record<RequestOutcome, number>;

export interface RequestResult {
  readonly outcome: RequestOutcome;
  /**
   * For an error, the HTTP status or gRPC code. For a refusal, `access`, `overload`, `limit:NAME` or `rule:NAME`. For a
   * missing response, a word such as `timeout`. Otherwise, or if unknown, `""`.
   */
  readonly cause: string;
}

export const SUCCESS_RESULT: RequestResult = { outcome: "success", cause: "" };
export const ABANDONED_RESULT: RequestResult = { outcome: "abandoned", cause: "" };
export const NO_INSTANCE_RESULT: RequestResult = { outcome: "no_response", cause: "no instance" };
export const PROTOCOL_MISMATCH_RESULT: RequestResult = {
  outcome: "no_response",
  cause: "protocol mismatch",
};
export const TIMEOUT_RESULT: RequestResult = { outcome: "no_response", cause: "timeout" };

/** An inbound listener names the cause of its refusal in this header, which the caller's agent removes. */
export const REFUSED_BY_HEADER = "x-weir-refused-by";

const REFUSAL_CAUSE = /^(?:access|overload|(?:limit|rule):[\w.()-]{1,70})$/;

/** @param cause an untrusted header value */
export function parseRefusalCause(cause: string): RequestResult | undefined {
  return REFUSAL_CAUSE.test(cause) ? { outcome: "refused", cause } : undefined;
}

/** Maps the outcome of a request's last attempt to a request result, for use when nothing more is known. */
export const RESULT_OF_ATTEMPT: Readonly<Record<AttemptOutcome, RequestResult>> = {
  success: SUCCESS_RESULT,
  client_error: { outcome: "client_error", cause: "" },
  failure: { outcome: "server_error", cause: "" },
  cancelled: ABANDONED_RESULT,
};

/** Whether the service handled the request, either successfully or with a client error. */
export function wasHandledByService(outcome: RequestOutcome): boolean {
  return outcome === "success" || outcome === "client_error";
}

/** Formats a result for display: `503`, `UNAVAILABLE`, `timeout`, `refused by access`. */
export function formatRequestResult({ outcome, cause }: RequestResult): string {
  if (cause === "") return outcome.replace("_", " ");
  return outcome === "refused" ? `refused by ${cause}` : cause;
}

export function emptyOutcomeCounts(): OutcomeCounts {
  return { success: 0, client_error: 0, server_error: 0, refused: 0, abandoned: 0, no_response: 0 };
}
