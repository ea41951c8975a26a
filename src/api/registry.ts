import * as wire from "../gen/weir/v1/registry.ts";
import type { Service } from "../gen/weir/v1/types.ts";
import { endpointStateFromWire, endpointStateToWire } from "../shared/wire/endpoint.ts";
import {
  defaultsToWire,
  instanceToWire,
  uncheckedDefaults,
  uncheckedInstance,
} from "../shared/wire/instance.ts";
import { protocolFromWire } from "../shared/wire/parts.ts";
import {
  convert,
  count,
  enumShape,
  flag,
  list,
  message,
  millis,
  named,
  optional,
  required,
  type Shape,
  same,
  type ValueOf,
  wallMillis,
} from "../shared/wire/shape.ts";

const instance = required("an instance", optional(convert(uncheckedInstance, instanceToWire)));

const serviceDefaults = named(
  "defaults",
  convert(uncheckedDefaults, (defaults) => defaults && defaultsToWire(defaults)),
);

const leaseToken = convert<Buffer, Uint8Array>(
  (bytes) => bytes,
  (bytes) => Buffer.from(bytes),
);

export const REGISTRATION_CODEC = message<
  Omit<wire.RegisterRequest, "unansweredMs" | "processAgeMs">
>()({
  instance,
  serviceDefaults,
  leaseToken,
});

export const LEASE_GRANT_CODEC = message<wire.RegisterResponse>()({
  generation: count,
  leaseToken,
  lease: millis,
  renewInterval: millis,
  warnings: same<wire.RegistrationWarning[]>(),
});

export const RENEW_RESPONSE_CODEC = message<wire.RenewResponse>()({
  results: list(required("a known result", enumShape(wire.LeaseResult, "LEASE_RESULT", undefined))),
});

export const DRAIN_REQUEST_CODEC = message<wire.DrainRequest>()({
  lease: same<wire.LeaseKey | undefined>(),
  deadline: millis,
});

const PENDING_AGENT_FIELDS = message<Omit<wire.PendingAgent, "remainingMs">>()({
  reason: enumShape(wire.PendingReason, "PENDING_REASON", "unknown"),
});

/** The optional field is copied too. */
const PENDING_AGENT_CODEC: Shape<
  wire.PendingAgent,
  ValueOf<typeof PENDING_AGENT_FIELDS> & Pick<wire.PendingAgent, "remainingMs">
> = PENDING_AGENT_FIELDS;

export const DRAIN_REPORT_CODEC = message<wire.DrainResponse>()({
  // An unknown outcome is an error, so that it is never mistaken for a safe outcome.
  outcome: required("a known outcome", enumShape(wire.DrainOutcome, "DRAIN_OUTCOME", undefined)),
  pending: list(PENDING_AGENT_CODEC),
  waited: millis,
});

export const INSTANCE_VIEW_CODEC = message<wire.InstanceView>()({
  instance,
  state: convert(endpointStateFromWire, endpointStateToWire),
  draining: flag,
  operatorRevision: count,
  leaseRemaining: millis,
  registeredAt: wallMillis,
  serviceDefaults,
  unannounced: flag,
  inMaintenance: flag,
});

export interface ServiceSummary {
  readonly namespace: string;
  readonly name: string;
  /** The protocol in the service defaults that the instances registered. */
  readonly protocol: string;
  /** The protocols of the instances' default ports, most frequent first. Empty with no instances. */
  readonly portProtocols?: readonly string[];
  /** The load balancing policy; empty if no instance sets one. */
  readonly policy: string;
  readonly instanceCount: number;
  readonly healthyCount: number;
  readonly hasConflictingDefaults: boolean;
}

/** Reads the fields of `Service` that a listing sets. The Watch RPC uses the same message with more fields. */
export function serviceSummaryFromWire(service: Service): ServiceSummary {
  return {
    namespace: service.namespace,
    name: service.name,
    protocol: protocolFromWire(service.defaults?.protocol ?? 0),
    portProtocols: service.portProtocols.map(protocolFromWire),
    policy: service.defaults?.policy ?? "",
    instanceCount: service.instanceCount,
    healthyCount: service.healthyCount,
    hasConflictingDefaults: service.hasConflictingDefaults,
  };
}
