import { isAnswered } from "../../../../core/model/request-outcome.ts";
import { countOf } from "../../../../core/telemetry/recent-requests.ts";
import {
  addLatencies,
  type Latencies,
  requestsOf,
} from "../../../../core/telemetry/request-rows.ts";
import type { RequestCount, ServiceTraffic } from "../../../../core/telemetry/traffic-report.ts";
import type { Sample } from "./analysis.ts";

/**
 * The requests that ended at each instance. An attempt that failed there and was retried counts against it too: at 100 %
 * no other version would take the retry.
 */
export function samplesOf(traffic: ServiceTraffic): [instanceId: string, Sample][] {
  const rowsAt = Map.groupBy(requestsOf(traffic), ({ endpoint }) => endpoint);
  return traffic.endpoints.map((attempts) => {
    const own = rowsAt.get(attempts.id) ?? [];
    // The rows of a very large report lose their endpoint.
    const isWhole = countOf(own) >= attempts.succeeded - (attempts.refused ?? 0);
    const rows = isWhole
      ? own
      : requestsOf({ ...traffic, endpoints: [attempts], unavailable: 0, requests: undefined });
    return [attempts.id, sampleOf(rows, attempts.failed)];
  });
}

function sampleOf(rows: readonly RequestCount[], failedAttempts: number): Sample {
  const bad = rows.filter(({ outcome }) => !isAnswered(outcome));
  const lastFailures = countOf(bad.filter(({ outcome }) => outcome !== "abandoned"));
  const retried = Math.max(0, failedAttempts - lastFailures);
  const times: Latencies = { latency: [], latencySumMs: 0 };
  for (const row of rows) addLatencies(times, row);
  return {
    requests: countOf(rows) + retried,
    failed: countOf(bad) + retried,
    latency: times.latency,
  };
}
