import { MOMENT_MS } from "../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { OUTLIER_FAILURE_STREAK } from "../../balancing/core/outlier-evidence.ts";
import { isBehindAgent } from "../../shared/core/agent-labels.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { closeReasonOf, type MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import { type AttemptResult, INSTANT_MS, PLAIN_RESULT_OF } from "../health/core/attempt-result.ts";
import { HICCUP_MS } from "../health/core/tally.ts";

/** Timers may fire this much too early. */
export const TIMER_JITTER_MS = 5;

interface FailedAttempt {
  readonly end: AttemptEndReason;
  readonly status: number;
  /** The cause, if the endpoint's agent refused the request. */
  readonly refusedBy: string | undefined;
  readonly hasResponse: boolean;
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

/** Classifies a fully sent request whose client left before the response. Many clients leave before the timeout. */
export function verdictOnAbandoned(
  { respondedAtMs, failedAtMs, failuresInARow }: EndpointLoad,
  beganAtMs: number,
  nowMs: number,
): AttemptResult {
  const waitedMs = nowMs - beganAtMs + TIMER_JITTER_MS;
  if (respondedAtMs >= beganAtMs || waitedMs < INSTANT_MS) return "abandoned";
  // Requests that are abandoned together must not complete a failure streak, which would eject the endpoint.
  const isSameEvent =
    failuresInARow >= OUTLIER_FAILURE_STREAK - 1 && nowMs - failedAtMs < INSTANT_MS;
  return waitedMs >= MOMENT_MS && !isSameEvent ? "silence" : "unanswered";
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
  outcome: AttemptOutcome,
): AttemptResult {
  const served = outcome === "failure" ? "busy" : PLAIN_RESULT_OF[outcome];
  // A later reset is ignored: a database may reset a whole pool, which must not move its clients to a standby.
  if (connection.isAnswered) return served;
  const { isAsked, closeEvent = "client" } = connection;
  const { hasReplies } = protocol;
  const reason = closeReasonOf(connection, durationMs);
  if (reason === "dropped")
    return hasReplies || !isAsked || closeEvent === "reset" ? "error" : PLAIN_RESULT_OF[outcome];
  if (!hasReplies) return served;
  const waitedMs = durationMs + TIMER_JITTER_MS;
  const isUnanswered = closeEvent === "client" && isAwaitedOn(connection, protocol);
  if (!isUnanswered || waitedMs < INSTANT_MS) return "unknown";
  return waitedMs >= MOMENT_MS ? "silence" : "unanswered";
}

/** Distinguishes an overloaded endpoint from a broken one. Updates `load.shedAtMs` if the request was shed. */
export function verdictOnFailure(
  attempt: FailedAttempt,
  load: EndpointLoad,
  timeouts: ConnectTimeouts,
): AttemptResult {
  const { end, status, refusedBy, hasResponse, beganAtMs, nowMs } = attempt;
  if (refusedBy === "overload") {
    load.shedAtMs = nowMs;
    return "busy";
  }
  if (!mayBeDeadlineMiss(end, status)) {
    if (foundNoRoom(attempt, load, timeouts)) return "busy";
    // A full pool is no evidence, because a slow service also fills it. A hung endpoint is detected by timeouts.
    if (end === "pool-full") return "unknown";
    return status === 503 ? "unavailable" : "error";
  }
  const { shedAtMs, succeededAtMs, endpoint } = load;
  // A recent success also counts, because an overloaded agent may stall briefly before it starts to shed requests.
  const workedAtMs = isBehindAgent(endpoint) ? Math.max(shedAtMs, succeededAtMs) : shedAtMs;
  if (succeededAtMs > beganAtMs || nowMs - workedAtMs < HICCUP_MS) return "slow";
  return hasResponse ? "error" : "silence";
}

function foundNoRoom(
  { end, beganAtMs, nowMs }: FailedAttempt,
  { respondedAtMs }: EndpointLoad,
  { quickConnectMs, settings }: ConnectTimeouts,
): boolean {
  const hasResponded = respondedAtMs > beganAtMs;
  const isAlive = hasResponded || nowMs - respondedAtMs < HICCUP_MS;
  if (end !== "connect-failed") return end === "pool-full" && isAlive;
  const waitedMs = nowMs - beganAtMs + TIMER_JITTER_MS;
  // A fast connect failure is not overload: a stopping endpoint refuses connections while finishing its requests.
  if (waitedMs < quickConnectMs) return false;
  // A dead machine fails at the shorter TCP connect timeout. A longer wait means the process was slow to accept.
  return waitedMs >= settings.connectTimeoutMs ? isAlive : hasResponded;
}
