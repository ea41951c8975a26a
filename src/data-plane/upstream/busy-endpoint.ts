import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { isBehindAgent } from "../../core/model/agent-labels.ts";
import type { AttemptEnd } from "../../core/resilience/outcome.ts";

/**
 * Why a failed attempt must not eject its endpoint, which would move the load of an overloaded instance to the others:
 * - `busy`: the endpoint serves other requests, but had no room for this one.
 * - `slow`: the attempt missed its deadline while other requests succeeded. It still lowers the endpoint's success rate.
 */
export type Excuse = "busy" | "slow";

/** An overloaded process with a low CPU limit can be silent for this long. */
const MAX_PAUSE_MS = 2_000;

/** Timers may fire this much before their time. */
export const TIMER_JITTER_MS = 5;

interface FailedAttempt {
  readonly end: AttemptEnd;
  readonly status: number;
  /** The cause, if the agent beside the endpoint refused the request. */
  readonly refusedBy: string | undefined;
  readonly beganAtMs: number;
  readonly nowMs: number;
}

interface ConnectTimeouts {
  readonly quickConnectMs: number;
  readonly settings: { readonly connectTimeoutMs: number };
}

/** Whether an attempt may have ended because of a deadline. */
export function isLate(end: AttemptEnd, status: number): boolean {
  return status === 504 || end === "timed-out" || end === "client-gone";
}

/** Distinguishes an overloaded endpoint from a broken one, and notes on `load` that its agent sheds requests. */
export function excuseFor(
  attempt: FailedAttempt,
  load: EndpointLoad,
  timeouts: ConnectTimeouts,
): Excuse | undefined {
  const { end, status, refusedBy, beganAtMs, nowMs } = attempt;
  if (refusedBy === "overload") {
    load.shedAtMs = nowMs;
    return "busy";
  }
  if (!isLate(end, status)) return foundNoRoom(attempt, load, timeouts) ? "busy" : undefined;
  const { shedAtMs, succeededAtMs, endpoint } = load;
  // An agent can pause at the start of an overload, before it has shed anything.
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
  // An endpoint that is stopping also finishes its other requests, but it refuses connections at once.
  if (waitedMs < quickConnectMs) return false;
  // A dead machine misses the shorter timeout of a TCP connect. A longer wait was for the process.
  return waitedMs >= settings.connectTimeoutMs ? isAlive : hasResponded;
}
