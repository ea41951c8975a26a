import { LATENCY_BOUNDS_MS } from "../core/telemetry/latency-histogram.ts";
import type * as wire from "../gen/weir/v1/admin.ts";
import { endpointStateFromWire, endpointStateToWire } from "../io/wire/endpoint.ts";
import { outcomeFromWire, outcomeToWire } from "../io/wire/request-outcome.ts";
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
} from "./shape.ts";

/** A duration cannot be infinite: what is slower than the last bound is sent as that. */
const latency = {
  ...optionalMillis,
  write: (ms: number | undefined) =>
    optionalMillis.write(ms && Math.min(ms, LATENCY_BOUNDS_MS.at(-1) ?? ms)),
};

const traffic = optional(
  message<wire.TrafficFigures>()({
    requestsPerSecond: named("perSecond", same<number>()),
    p50: latency,
    p95: latency,
    p99: latency,
  }),
);

const requests = optional(
  message<wire.RequestFigures>()({
    requestsPerSecond: named("perSecond", same<number>()),
    p50: latency,
    p95: latency,
    p99: latency,
    causes: list(
      message<wire.RequestCause>()({ outcome: convert(outcomeFromWire, outcomeToWire) }),
    ),
  }),
);

const connections = optional(
  message<wire.ConnectionFigures>()({ closes: list(message<wire.ConnectionCloses>()({})) }),
);

export const SERVICE_TRAFFIC = message<wire.ServiceFigures>()({ traffic, requests, connections });

export const TRAFFIC_DETAIL = message<wire.GetTrafficResponse>()({
  service: required("the service", optional(SERVICE_TRAFFIC)),
  instances: list(
    message<wire.InstanceFigures>()({
      state: convert(endpointStateFromWire, endpointStateToWire),
      traffic,
      requests,
      connections,
    }),
  ),
  callers: list(message<wire.CallerFigures>()({ traffic, requests, connections })),
  operations: list(
    message<wire.OperationFigures>()({ requests: required("an operation's figures", requests) }),
  ),
});

/** A service, and what its clients see of it now. */
export type MeasuredService = ValueOf<typeof SERVICE_TRAFFIC>;

/** One service by instance, ordered by id, by caller and by operation. */
export type TrafficDetail = ValueOf<typeof TRAFFIC_DETAIL>;
