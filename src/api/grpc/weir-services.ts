import type { WatchService } from "../../discovery/watch-service.ts";
import { PolicyServiceService } from "../../gen/weir/v1/policy.ts";
import type { HealthRegistry } from "../../shared/grpc/server/health.ts";
import type { GrpcService } from "../../shared/grpc/server/server.ts";
import type { PolicyService } from "../policy-service.ts";
import type { AdminService, RegistryService } from "../registry-service.ts";
import type { TrafficService } from "../traffic-service.ts";
import { type AlarmsService, adminDefinition, adminHandlers } from "./admin-server.ts";
import { discoveryDefinition, discoveryHandlers } from "./discovery-server.ts";
import { policyHandlers } from "./policy-server.ts";
import { reflectionServices } from "./reflection.ts";
import { registryDefinition } from "./registry-definition.ts";
import { registryHandlers } from "./registry-server.ts";

export function weirGrpcServices(options: {
  readonly registry: RegistryService;
  readonly watches: WatchService;
  /** Additional gRPC services, from features that have their own protocol. */
  readonly others?: readonly GrpcService[];
  readonly admin: AdminService;
  readonly traffic: TrafficService;
  readonly policies: PolicyService;
  readonly alarms?: AlarmsService;
  readonly health: HealthRegistry;
}): GrpcService[] {
  const { registry, watches, admin, traffic, policies, health } = options;
  const served = [
    { definition: registryDefinition, handlers: registryHandlers(registry, watches.peers) },
    { definition: discoveryDefinition, handlers: discoveryHandlers(watches, registry) },
    {
      definition: adminDefinition,
      handlers: adminHandlers(admin, registry, traffic, options.alarms),
    },
    { definition: PolicyServiceService, handlers: policyHandlers(policies) },
    health.service(),
    ...(options.others ?? []),
  ];
  return [...served, ...reflectionServices(served)];
}
