import type { DrainResult } from "../../drains/core/drain-result.ts";
import type {
  DrainResponse,
  InstanceView,
  RegistryServiceServer,
  RegistryServiceService,
  RenewResponse,
} from "../../gen/weir/v1/registry.ts";
import type { Service } from "../../gen/weir/v1/types.ts";
import { hlcWallMs } from "../../registry/core/hlc.ts";
import type { InstanceRecord, RegisteredService } from "../../registry/core/record.ts";
import type { LeaseResult } from "../../registry/core/registry.ts";
import { registrationFromWire, toRegisterResponse } from "../../registry/wire/registration.ts";
import type { Protocol } from "../../shared/core/instance.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { ReplicaAddress } from "../../shared/grpc/client/destination.ts";
import { unaryHandler } from "../../shared/grpc/server/handler.ts";
import { durationToMs, msToDuration } from "../../shared/wire/duration.ts";
import { endpointStateToWire } from "../../shared/wire/endpoint.ts";
import { defaultsToWire, instanceToWire } from "../../shared/wire/instance.ts";
import { protocolToWire } from "../../shared/wire/parts.ts";
import { DRAIN_REPORT_CODEC, RENEW_RESPONSE_CODEC } from "../registry.ts";
import type { RegistryService } from "../registry-service.ts";
import { attachHandler } from "./attach-handler.ts";
import {
  leaseKeyFromWire,
  leaseKeysFromWire,
  namespaceFromWire,
  pageFromWire,
  serviceNameFromWire,
} from "./lease-keys.ts";

type RegistryHandlers = Pick<
  RegistryServiceServer,
  Exclude<keyof RegistryServiceService, "attach">
> & {
  readonly attach: ReturnType<typeof attachHandler>;
};

/** @param peers the replicas to announce to clients */
export function registryHandlers(
  registry: RegistryService,
  peers: () => readonly ReplicaAddress[],
): RegistryHandlers {
  const renewedToWire = (results: readonly LeaseResult[]): RenewResponse =>
    RENEW_RESPONSE_CODEC.write({ results, partitioned: registry.knowledge.isPartitioned });
  return {
    register: unaryHandler((request, { principal }) => {
      const record = registry.register(principal, () => registrationFromWire(request, ""));
      const response = toRegisterResponse(
        record,
        registry.warningsFor(principal, record),
        registry.knowledge.isPartitioned,
      );
      // Unlike the client of a session, this one does not notice a crash, and may never register again.
      return registry.trySave(record)?.then(() => response) ?? response;
    }),
    renew: unaryHandler(({ leases }, { principal }) => {
      const keys = leaseKeysFromWire(leases, "leases");
      const results = registry.renew(principal, keys);
      return results instanceof Promise ? results.then(renewedToWire) : renewedToWire(results);
    }),
    deregister: unaryHandler(async ({ lease }, { principal }) => ({
      registrationId: await registry.deregister(principal, leaseKeyFromWire(lease, "lease")),
    })),
    drain: unaryHandler(async ({ lease, deadline }, { principal, signal }) => {
      const key = leaseKeyFromWire(lease, "lease");
      return drainToWire(await registry.drain(principal, key, durationToMs(deadline), signal));
    }),
    undrain: unaryHandler(async ({ lease }, { principal }) => {
      const revision = await registry.undrain(principal, leaseKeyFromWire(lease, "lease"));
      return { operatorRevision: BigInt(revision) };
    }),
    attach: attachHandler(registry, peers),
    listServices: unaryHandler((request, { principal }) => {
      const namespace = namespaceFromWire(request);
      const page = registry.listServices(principal, namespace, pageFromWire(request));
      return { services: page.items.map(serviceToWire), nextPageToken: page.nextPageToken };
    }),
    listInstances: unaryHandler((request, { principal }) => {
      const { namespace, service } = serviceNameFromWire(request);
      const page = registry.listInstances(
        principal,
        serviceKey(namespace, service),
        request.metadata,
        pageFromWire(request),
      );
      return {
        instances: page.items.map((record) => viewToWire(record, registry)),
        nextPageToken: page.nextPageToken,
      };
    }),
  };
}

export function drainToWire(result: DrainResult): DrainResponse {
  const pending = result.pending.map((agent) => ({ ...agent, reason: agent.kind }));
  return DRAIN_REPORT_CODEC.write({ ...result, pending });
}

export function serviceToWire(service: RegisteredService): Service {
  const protocols = (Object.entries(service.protocols) as [Protocol, number][]).filter(
    ([, count]) => count > 0,
  );
  return {
    namespace: service.namespace,
    name: service.name,
    defaults: service.defaults === undefined ? undefined : defaultsToWire(service.defaults),
    instanceCount: service.records.size,
    healthyCount: service.states.healthy,
    portProtocols: protocols.sort((a, b) => b[1] - a[1]).map(([one]) => protocolToWire(one)),
    hasConflictingDefaults: service.hasConflictingDefaults,
    resources: [],
    resourcesPosition: undefined,
  };
}

function viewToWire(record: InstanceRecord, registry: RegistryService): InstanceView {
  return {
    instance: instanceToWire(record.instance),
    state: endpointStateToWire(record.endpoint.state),
    effectiveWeight: registry.weightOf(record.service.key, record.endpoint).weight,
    draining: record.isDraining,
    inMaintenance: registry.isInMaintenance(record),
    operatorRevision: BigInt(record.operatorRevision),
    leaseRemaining: msToDuration(registry.leaseRemainingMs(record)),
    sessionId: record.group.sessionId,
    unannounced: !registry.isAnnounced(record),
    registeredAt: new Date(hlcWallMs(record.firstRegisteredHlc)),
    serviceDefaults: record.defaults === undefined ? undefined : defaultsToWire(record.defaults),
  };
}
