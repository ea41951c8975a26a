import type * as wire from "../gen/weir/v1/admin.ts";
import { endpointStateFromWire, endpointStateToWire } from "../shared/wire/endpoint.ts";
import { outcomeFromWire, outcomeToWire } from "../shared/wire/request-outcome.ts";
import {
  convert,
  list,
  message,
  named,
  optional,
  optionalMillis,
  required,
  same,
  type ValueOf,
} from "../shared/wire/shape.ts";
import { LATENCY_BOUNDS_MS } from "../telemetry/core/latency-histogram.ts";

/** A proto duration cannot be infinite, so latencies are capped at the last histogram bound. */
const latency = {
  ...optionalMillis,
  write: (ms: number | undefined) =>
    optionalMillis.write(ms && Math.min(ms, LATENCY_BOUNDS_MS.at(-1) ?? ms)),
};

const causes = list(
  message<wire.RequestCause>()({ outcome: convert(outcomeFromWire, outcomeToWire) }),
);

const traffic = optional(
  message<wire.TrafficFigures>()({
    requestsPerSecond: named("perSecond", same<number>()),
    p50: latency,
    p95: latency,
    p99: latency,
    retried: causes,
  }),
);

const requests = optional(
  message<wire.RequestFigures>()({
    requestsPerSecond: named("perSecond", same<number>()),
    p50: latency,
    p95: latency,
    p99: latency,
    causes,
  }),
);

const connections = optional(
  message<wire.ConnectionFigures>()({ closes: list(message<wire.ConnectionCloses>()({})) }),
);

export const SERVICE_TRAFFIC_CODEC = message<wire.ServiceFigures>()({
  traffic,
  requests,
  connections,
});

export const INSTANCE_TRAFFIC_CODEC = message<wire.InstanceFigures>()({
  state: convert(endpointStateFromWire, endpointStateToWire),
  traffic,
  requests,
  connections,
});

export const TRAFFIC_DETAIL_CODEC = message<wire.GetTrafficResponse>()({
  service: required("the service", optional(SERVICE_TRAFFIC_CODEC)),
  instances: list(INSTANCE_TRAFFIC_CODEC),
  externalEndpoints: list(
    message<wire.ExternalEndpointFigures>()({ traffic, requests, connections }),
  ),
  callers: list(message<wire.CallerFigures>()({ traffic, requests, connections })),
  operations: list(
    message<wire.OperationFigures>()({ requests: required("an operation's figures", requests) }),
  ),
});

/** A service's current traffic figures, as measured by its clients. */
export type ServiceTrafficSummary = ValueOf<typeof SERVICE_TRAFFIC_CODEC>;

/** A service's traffic figures per instance (ordered by id), per caller and per operation. */
export type TrafficDetail = ValueOf<typeof TRAFFIC_DETAIL_CODEC>;
