import { busiestRows, sumServiceCounters } from "./counter-sums.ts";
import { MAX_TAP_REQUESTS, MAX_TAP_ROWS, type TapBatch, type TappedTraffic } from "./tap.ts";
import type { TappedRequest } from "./tapped-requests.ts";

/** Merges the batches of several agents or replicas, and truncates the result to the batch limits. */
export function mergeTapBatches(batches: readonly TapBatch[]): TapBatch {
  const agentIds = batches.flatMap((batch) => batch.agentIds);
  const answered = new Set(agentIds);
  const all = {
    requests: batches.flatMap((batch) => batch.requests).sort((a, b) => a.atMs - b.atMs),
    services: sumServiceCounters(batches.flatMap((batch) => batch.services)),
    leftOut: batches.reduce((sum, batch) => sum + batch.leftOut, 0),
  };
  // An agent that disconnected from one replica may have answered through another replica.
  const gaps = batches
    .flatMap((batch) => batch.gaps)
    .filter(({ agentId }) => !answered.has(agentId));
  return { ...truncateTappedTraffic(all, MAX_TAP_REQUESTS, MAX_TAP_ROWS), agentIds, gaps };
}

/** Truncates requests and rows to the limits, and counts the dropped entries in `leftOut`. */
export function truncateTappedTraffic(
  tapped: TappedTraffic,
  maxRequests: number,
  maxRows = maxRequests,
): TappedTraffic {
  const requests = newest(tapped.requests, maxRequests);
  const { services, busyLeftOut } = busiestRows(tapped.services, maxRows);
  const leftOut = tapped.leftOut + tapped.requests.length - requests.length + busyLeftOut;
  return { requests, services, leftOut };
}

/** Keeps the newest requests. Failed and other requests each get half of `limit`, plus any slots left unused. */
function newest(requests: readonly TappedRequest[], limit: number): readonly TappedRequest[] {
  if (requests.length <= limit) return requests;
  const failed = requests.filter(({ isFailed }) => isFailed);
  const others = requests.filter(({ isFailed }) => !isFailed);
  const failedCount = Math.min(
    failed.length,
    Math.max(Math.ceil(limit / 2), limit - others.length),
  );
  const kept = new Set([
    ...failed.slice(failed.length - failedCount),
    ...others.slice(others.length - (limit - failedCount)),
  ]);
  return requests.filter((request) => kept.has(request));
}
