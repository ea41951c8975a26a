import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import type { AttemptOutcome } from "../../../shared/core/attempt-outcome.ts";

/** Events within this time are one: a client that leaves has not waited, and requests that end may belong to one client. */
export const INSTANT_MS = 100;

interface Meaning {
  /** How the balancing policies score the attempt. */
  readonly score: AttemptOutcome;
  /** Set if the attempt is evidence for moving its operation. */
  readonly cause?: FailureCause;
  /** Whether it is also evidence for ejecting its instance. */
  readonly ejects?: true;
}

const MEANINGS = {
  worked: { score: "success" },
  /** A 4xx response, which shows only that the instance runs. */
  rejected: { score: "client_error" },
  /** The instance is at capacity, or broke a connection that it had served. An ejection would only shift its load. */
  busy: { score: "client_error" },
  /** The instance took no connection. `ReachabilityMonitor` decides what follows. */
  unreachable: { score: "failure" },
  error: { score: "failure", cause: "errors", ejects: true },
  /** The status 503. */
  unavailable: { score: "failure", cause: "errors", ejects: true },
  silence: { score: "failure", cause: "silence", ejects: true },
  /** The client left a silent instance, but may just be impatient. */
  unanswered: { score: "cancelled", cause: "silence", ejects: true },
  /** The request missed its deadline while others succeeded. */
  slow: { score: "failure", cause: "silence" },
  /** The client left without a response, which is no new evidence against the instance. */
  abandoned: { score: "cancelled", cause: "silence" },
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
