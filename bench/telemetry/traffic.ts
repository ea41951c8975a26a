/** One second of traffic, as an agent tells it. */

import { SUCCESS } from "../../src/core/model/request-outcome.ts";
import { halfBucketsOf, LatencyHistogram } from "../../src/core/telemetry/latency-histogram.ts";
import type { ServiceTraffic } from "../../src/core/telemetry/traffic-report.ts";

const histogram = new LatencyHistogram();
for (let ms = 1; ms <= 20; ms++) histogram.record(ms);

export function trafficOf(service: string, source: string, endpoints: number): ServiceTraffic {
  const { counts: latency, sumMs: latencySumMs } = histogram;
  const counted = { succeeded: 19, failed: 1, cancelled: 0, latency, latencySumMs };
  return {
    namespace: "default",
    service,
    source,
    endpoints: Array.from({ length: endpoints }, (_, i) => ({
      ...counted,
      id: `${service}-${i}`,
      inFlight: 1,
      ejectedBy: 0,
    })),
    requests: Array.from({ length: endpoints }, (_, i) => {
      const at = { operation: `GET /things/:id/part-${i}`, endpoint: `${service}-${i}` };
      const failed = { outcome: "server_error", cause: "500", count: 1 } as const;
      return [
        { ...at, ...SUCCESS, count: 19, latency: halfBucketsOf(latency), latencySumMs },
        { ...at, ...failed, latency: [], latencySumMs: 0 },
      ];
    }).flat(),
    retries: 0,
    unavailable: 0,
  };
}
