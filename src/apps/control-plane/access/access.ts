import type { AdminService, RegistryService } from "../../../api/registry-service.ts";
import type { TrafficService } from "../../../api/traffic-service.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { WatchSessions } from "../../../discovery/watch/watch-sessions.ts";
import type { WatchService } from "../../../discovery/watch-service.ts";
import type { ServedLists } from "../../../drains/served-lists.ts";
import type { ReplicaDropCounter } from "../../../shared/log/drop-counter.ts";
import type { AdminViews } from "../admin/admin-views.ts";
import type { MaintenanceParts } from "../maintenance/maintenance-access.ts";
import type { MirrorRecords } from "../mirrors/mirror-records.ts";
import type { Regions } from "../regions/regions.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import type { ResourceService } from "../resources/resource-service.ts";
import type { Guard } from "../rights/guard.ts";
import type { StatusReports } from "../status/status-reports.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import type { ServiceWeights } from "../weights/weights.ts";
import { AdminAccess } from "./admin-access.ts";
import { RegistryAccess } from "./registry-access.ts";
import { guardResources } from "./resource-access.ts";
import { TrafficAccess } from "./traffic-access.ts";
import { WatchAccess } from "./watch-access.ts";

/** The core services that protocol handlers may call. Each call first checks its caller's rights. */
export interface GuardedServices {
  readonly registry: RegistryService;
  readonly watches: WatchService;
  readonly resources: ResourceService;
  readonly admin: AdminService;
  readonly traffic: TrafficService;
  /** The access checker, for features that authorize their callers themselves. */
  readonly guard: Guard;
}

export interface AccessOptions extends MaintenanceParts {
  readonly replica: RegistryReplica;
  readonly discovery: Discovery;
  readonly watches: WatchSessions;
  readonly mirrors: MirrorRecords;
  readonly admin: AdminViews;
  readonly traffic: MeshTraffic;
  readonly servedLists: ServedLists;
  readonly statusReports: StatusReports;
  readonly drops: ReplicaDropCounter;
  readonly weights: ServiceWeights;
  readonly regions: Pick<Regions, "imports">;
}

export function createGuardedServices(guard: Guard, options: AccessOptions): GuardedServices {
  return {
    guard,
    registry: new RegistryAccess(guard, options.replica, options.discovery, options),
    watches: new WatchAccess(guard, options),
    resources: guardResources(guard, options.resources, options.deliveries),
    admin: new AdminAccess(guard, options.admin, options.resources),
    traffic: new TrafficAccess(guard, options.replica, options.traffic, options),
  };
}
