import type { TrafficEvidence } from "../../telemetry/core/health/main-cause.ts";
import type { STATS_WINDOW } from "../../telemetry/core/stats-windows.ts";

/** The type check fails if the server's window changes. */
const { sliceMs, pastSlices }: typeof STATS_WINDOW = { sliceMs: 10_000, pastSlices: 1 };

const LONGEST_MS = sliceMs * (pastSlices + 1);

/** The period that current rates, shares and latencies cover. */
export const RECENT_WINDOW = `last ${(sliceMs * pastSlices) / 1_000}–${LONGEST_MS / 1_000} s`;

/** Names the period that a problem's share covers, which runs from its first failure to its last failure. */
export function describeProblemWindow({
  durationMs,
  sinceLastFailureMs,
}: Partial<TrafficEvidence>): string {
  // Behind a load balancer, the response may come from an older replica.
  if (durationMs === undefined || sinceLastFailureMs === undefined)
    return "since the problem began";
  return sinceLastFailureMs < LONGEST_MS
    ? `in the last ${formatDuration(durationMs + sinceLastFailureMs)}`
    : `for ${formatDuration(durationMs)} until ${formatDuration(sinceLastFailureMs)} ago`;
}

export function formatDuration(ms: number): string {
  if (ms < 120_000) return `${Math.max(1, Math.round(ms / 1_000))} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

/** Formats a local time, such as `14:03:59`. A time on another day than `nowMs` follows its date, as in `2027-01-31 14:03:59`. */
export function formatMoment(atMs: number, nowMs = Date.now()): string {
  const at = new Date(atMs);
  const time = at.toLocaleTimeString("en-GB");
  if (at.toDateString() === new Date(nowMs).toDateString()) return time;
  const date = [at.getFullYear(), at.getMonth() + 1, at.getDate()];
  return `${date.map((part) => String(part).padStart(2, "0")).join("-")} ${time}`;
}
