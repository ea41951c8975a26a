import { splitServiceKey } from "../../../core/model/names.ts";
import { LATENCY_BOUNDS_MS } from "../../../core/telemetry/latency-histogram.ts";
import type { TrafficFigures } from "../../../core/telemetry/recent-traffic.ts";
import type { Duration } from "../../../gen/google/protobuf/duration.ts";
import type {
  GetTrafficResponse,
  ServiceFigures,
  TrafficFigures as TrafficMessage,
} from "../../../gen/weir/v1/admin.ts";
import type { MeasuredService, TrafficDetail } from "../../../ports/traffic-service.ts";
import { msToDuration } from "../../wire/duration.ts";
import { endpointStateToWire } from "../../wire/endpoint.ts";

/** Converts the mesh's traffic to the API's messages. */

export function measuredToWire(measured: MeasuredService): ServiceFigures {
  const { key, instanceCount, servingCount, traffic } = measured;
  return {
    ...splitServiceKey(key),
    instanceCount,
    servingCount,
    traffic: traffic && figuresToWire(traffic),
  };
}

export function trafficDetailToWire(detail: TrafficDetail): GetTrafficResponse {
  return {
    service: measuredToWire(detail),
    instances: detail.instances.map(({ id, state, traffic }) => ({
      id,
      state: endpointStateToWire(state),
      traffic: traffic && figuresToWire(traffic),
    })),
    callers: detail.callers.map(({ source, ...traffic }) => {
      return { source, traffic: figuresToWire(traffic) };
    }),
  };
}

function figuresToWire({
  perSecond,
  p50Ms,
  p95Ms,
  p99Ms,
  ...same
}: TrafficFigures): TrafficMessage {
  return {
    ...same,
    requestsPerSecond: perSecond,
    p50: latencyToWire(p50Ms),
    p95: latencyToWire(p95Ms),
    p99: latencyToWire(p99Ms),
  };
}

/** What is slower than the last bound is told as that: a duration cannot be infinite. */
function latencyToWire(ms: number | undefined): Duration | undefined {
  return ms === undefined ? undefined : msToDuration(Math.min(ms, LATENCY_BOUNDS_MS.at(-1) ?? ms));
}
