import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { OUTLIER_FAILURE_STREAK } from "../../balancing/core/outlier-evidence.ts";
import { isBehindAgent } from "../../shared/core/agent-labels.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { closeReasonOf, type MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import type { AttemptEndReason } from "../core/outcome.ts";

/**
 * What an attempt shows about its endpoint's health, where that differs from the outcome in the statistics:
 * - `serving`: the attempt failed, but the application works: it was at capacity, or broke a connection that it had
 *   served. Ejecting an overloaded instance would shift its load to the others.
 * - `slow`: the attempt missed its deadline while other requests succeeded. Lowers the success rate only.
 * - `silent`: the application sent no response before the connection closed. Counts as a failure.
 * - `unanswered`: the client left without a response, but may be the cause. Counts only towards a lasting silence.
 * - `unknown`: the attempt did not test the application.
 */
export type AttemptVerdict = "serving" | "slow" | "silent" | "unanswered" | "unknown";

/** The minimum wait before an endpoint counts as silent. A client that leaves sooner may just be impatient. */
const MIN_SILENCE_MS = 1_000;

/** A client that leaves within this time has not waited for a response at all. */
const MIN_WAIT_MS = 100;

/** Requests that are abandoned within this interval may all belong to one client that has exited. */
const SAME_EVENT_MS = 100;

/** An overloaded process with a low CPU limit can be silent for this long. */
const MAX_PAUSE_MS = 2_000;

/** Timers may fire this much too early. */
export const TIMER_JITTER_MS = 5;

interface FailedAttempt {
  readonly end: AttemptEndReason;
  readonly status: number;
  /** The cause, if the endpoint's agent refused the request. */
  readonly refusedBy: string | undefined;
  readonly beganAtMs: number;
  readonly nowMs: number;
}

interface ConnectTimeouts {
  readonly quickConnectMs: number;
  readonly settings: { readonly connectTimeoutMs: number };
}

export function mayBeDeadlineMiss(end: AttemptEndReason, status: number): boolean {
  return status === 504 || end === "timed-out" || end === "client-gone";
}

export function outcomeForBalancing(
  outcome: AttemptOutcome,
  verdict: AttemptVerdict | undefined,
): AttemptOutcome {
  if (verdict === "silent") return "failure";
  if (verdict === "unknown" || verdict === "unanswered") return "cancelled";
  // Like a 4xx response, `client_error` lowers the endpoint's share of requests without ejecting it.
  return verdict === "serving" && outcome === "failure" ? "client_error" : outcome;
}

/**
 * Judges the endpoint of a fully sent request whose client left before the response. Many clients leave before the
 * timeout.
 */
export function verdictOnAbandoned(
  { respondedAtMs, failedAtMs, failuresInARow }: EndpointLoad,
  beganAtMs: number,
  nowMs: number,
): AttemptVerdict | undefined {
  const waitedMs = nowMs - beganAtMs + TIMER_JITTER_MS;
  if (respondedAtMs >= beganAtMs || waitedMs < MIN_WAIT_MS) return undefined;
  // Requests that are abandoned together must not complete a failure streak, which would eject the endpoint.
  const isSameEvent =
    failuresInARow >= OUTLIER_FAILURE_STREAK - 1 && nowMs - failedAtMs < SAME_EVENT_MS;
  return waitedMs >= MIN_SILENCE_MS && !isSameEvent ? "silent" : "unanswered";
}

/** What a caller has learned about a service's TCP protocol. */
export interface KnownProtocol {
  readonly hasReplies: boolean;
  readonly hasGreetings: boolean;
}

/** Whether the client of a TCP connection has reason to wait for the instance: for a reply, or for its greeting. */
export function isAwaitedOn(
  { isAsked, isAnswered }: MeteredConnection,
  { hasReplies, hasGreetings }: KnownProtocol,
): boolean {
  return hasReplies && !isAnswered && (isAsked || hasGreetings);
}

export function verdictOnConnection(
  connection: MeteredConnection,
  durationMs: number,
  protocol: KnownProtocol,
): AttemptVerdict | undefined {
  // A later reset is ignored: a database may reset a whole pool, which must not move its clients to a standby.
  if (connection.isAnswered) return "serving";
  const { isAsked, closeEvent = "client" } = connection;
  const { hasReplies } = protocol;
  const reason = closeReasonOf(connection, durationMs);
  if (reason === "dropped")
    return hasReplies || !isAsked || closeEvent === "reset" ? "silent" : undefined;
  if (!hasReplies) return "serving";
  const waitedMs = durationMs + TIMER_JITTER_MS;
  const isUnanswered = closeEvent === "client" && isAwaitedOn(connection, protocol);
  if (!isUnanswered || waitedMs < MIN_WAIT_MS) return "unknown";
  return waitedMs >= MIN_SILENCE_MS ? "silent" : "unanswered";
}

/** Distinguishes an overloaded endpoint from a broken one. Updates `load.shedAtMs` if the request was shed. */
export function verdictOnFailure(
  attempt: FailedAttempt,
  load: EndpointLoad,
  timeouts: ConnectTimeouts,
): AttemptVerdict | undefined {
  const { end, status, refusedBy, beganAtMs, nowMs } = attempt;
  if (refusedBy === "overload") {
    load.shedAtMs = nowMs;
    return "serving";
  }
  if (!mayBeDeadlineMiss(end, status)) {
    if (foundNoRoom(attempt, load, timeouts)) return "serving";
    // A full pool is no evidence, because a slow service also fills it. A hung endpoint is detected by timeouts.
    return end === "pool-full" ? "unknown" : undefined;
  }
  const { shedAtMs, succeededAtMs, endpoint } = load;
  // A recent success also counts, because an overloaded agent may stall briefly before it starts to shed requests.
  const workedAtMs = isBehindAgent(endpoint) ? Math.max(shedAtMs, succeededAtMs) : shedAtMs;
  return succeededAtMs > beganAtMs || nowMs - workedAtMs < MAX_PAUSE_MS ? "slow" : undefined;
}

function foundNoRoom(
  { end, beganAtMs, nowMs }: FailedAttempt,
  { respondedAtMs }: EndpointLoad,
  { quickConnectMs, settings }: ConnectTimeouts,
): boolean {
  const hasResponded = respondedAtMs > beganAtMs;
  const isAlive = hasResponded || nowMs - respondedAtMs < MAX_PAUSE_MS;
  if (end !== "connect-failed") return end === "pool-full" && isAlive;
  const waitedMs = nowMs - beganAtMs + TIMER_JITTER_MS;
  // A fast connect failure is not overload: a stopping endpoint refuses connections while finishing its requests.
  if (waitedMs < quickConnectMs) return false;
  // A dead machine fails at the shorter TCP connect timeout. A longer wait means the process was slow to accept.
  return waitedMs >= settings.connectTimeoutMs ? isAlive : hasResponded;
}
