/** One second of traffic, as an agent tells it. */
import { LatencyHistogram } from "../../src/core/telemetry/latency-histogram.ts";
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
    retries: 0,
    unavailable: 0,
  };
}
