import { MeshError } from "../../../core/model/mesh-error.ts";
import {
  DrainOutcome,
  type DrainResponse,
  type InstanceView,
  type RegisterResponse,
} from "../../../gen/weir/v1/registry.ts";
import type { Service } from "../../../gen/weir/v1/types.ts";
import type {
  DrainReport,
  InstanceListing,
  LeaseGrant,
  ServiceSummary,
} from "../../../ports/control-plane-api.ts";
import { durationToMs } from "../../wire/duration.ts";
import { endpointStateFromWire } from "../../wire/endpoint.ts";
import { defaultsUnchecked, instanceUnchecked } from "../../wire/instance.ts";
import { protocolFromWire } from "../../wire/parts.ts";
import { pendingReasonFromWire } from "../../wire/pending-reason.ts";

/** Converts the API's answers to the port's types. Values that only a newer server knows become `unknown`. */

export function serviceSummary(service: Service): ServiceSummary {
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

/** @throws MeshError PROTOCOL_VIOLATION for a view without an instance. */
export function instanceListing(view: InstanceView): InstanceListing {
  if (view.instance === undefined) {
    throw new MeshError("PROTOCOL_VIOLATION", "the control plane listed an empty instance");
  }
  return {
    instance: instanceUnchecked(view.instance),
    state: endpointStateFromWire(view.state),
    effectiveWeight: view.effectiveWeight,
    isDraining: view.draining,
    leaseRemainingMs: durationToMs(view.leaseRemaining) ?? 0,
    sessionId: view.sessionId,
    ...(view.unannounced && { isUnannounced: true }),
    registeredAtMs: view.registeredAt?.getTime() ?? 0,
    defaults: view.serviceDefaults && defaultsUnchecked(view.serviceDefaults),
  };
}

export function leaseGrant(response: RegisterResponse): LeaseGrant {
  const leaseMs = durationToMs(response.lease) ?? 0;
  return {
    registrationId: response.registrationId,
    generation: Number(response.generation),
    leaseToken: response.leaseToken,
    leaseMs,
    renewIntervalMs: durationToMs(response.renewInterval) ?? leaseMs / 3,
  };
}

/** @throws MeshError PROTOCOL_VIOLATION for an unknown outcome, which must not be taken for SAFE. */
export function drainReport(response: DrainResponse): DrainReport {
  return {
    outcome: drainOutcome(response.outcome),
    pending: response.pending.map(({ agentId, reason, detail }) => ({
      agentId,
      reason: pendingReasonFromWire(reason) ?? "unknown",
      detail,
    })),
    waitedMs: durationToMs(response.waited) ?? 0,
    agentCount: response.agentCount,
  };
}

function drainOutcome(outcome: DrainOutcome): DrainReport["outcome"] {
  if (outcome === DrainOutcome.DRAIN_OUTCOME_SAFE) return "safe";
  if (outcome === DrainOutcome.DRAIN_OUTCOME_DEADLINE) return "deadline";
  throw new MeshError("PROTOCOL_VIOLATION", `unknown drain outcome ${outcome}`);
}
