import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import type { AttemptOutcome } from "../../../shared/core/attempt-outcome.ts";

/** How a request failed. The status 503 (`unavailable`) and `silence` may only mean overload, unlike an `error`. */
export type OperationFailure = "error" | "unavailable" | "silence";

interface Meaning {
  /** How the balancing policies score the attempt. */
  readonly score: AttemptOutcome;
  /** Set if the attempt is evidence for ejecting its instance. */
  readonly ofInstance?: FailureCause;
  /** Set if the attempt is evidence for moving its operation. */
  readonly ofOperation?: OperationFailure;
}

const MEANINGS = {
  worked: { score: "success" },
  /** A 4xx response, which shows only that the instance runs. */
  rejected: { score: "client_error" },
  /** The instance is at capacity, or broke a connection that it had served. An ejection would only shift its load. */
  busy: { score: "client_error" },
  /** The instance took no connection. `ReachabilityMonitor` decides what follows. */
  unreachable: { score: "failure" },
  error: { score: "failure", ofInstance: "errors", ofOperation: "error" },
  unavailable: { score: "failure", ofInstance: "errors", ofOperation: "unavailable" },
  silence: { score: "failure", ofInstance: "silence", ofOperation: "silence" },
  /** The client left a silent instance, but may just be impatient. */
  unanswered: { score: "cancelled", ofInstance: "silence", ofOperation: "silence" },
  /** The request missed its deadline while others succeeded. */
  slow: { score: "failure", ofOperation: "silence" },
  /** The client left without a response, which is no new evidence against the instance. */
  abandoned: { score: "cancelled", ofOperation: "silence" },
  /** The attempt did not test the application. */
  unknown: { score: "cancelled" },
} satisfies Record<string, Meaning>;

/** What an attempt shows. Scores, ejections, moves and retries all read this one value. */
export type AttemptResult = keyof typeof MEANINGS;

export const MEANING_OF: Readonly<Record<AttemptResult, Meaning>> = MEANINGS;

/** The result of an attempt about which only its outcome is known. */
export const PLAIN_RESULT_OF: Readonly<Record<AttemptOutcome, AttemptResult>> = {
  success: "worked",
  client_error: "rejected",
  failure: "error",
  cancelled: "unknown",
};
