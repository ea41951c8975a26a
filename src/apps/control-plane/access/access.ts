import type { Clock } from "../../../ports/clock.ts";
import type { PolicyService } from "../../../ports/policy-service.ts";
import type { AdminService, RegistryService } from "../../../ports/registry-service.ts";
import type { TrafficService } from "../../../ports/traffic-service.ts";
import type { WatchService } from "../../../ports/watch-service.ts";
import type { WeightService } from "../../../ports/weight-service.ts";
import type { AdminViews } from "../admin/admin-views.ts";
import { Backups, type BackupsOptions } from "../backup/backups.ts";
import type { Discovery } from "../discovery/discovery.ts";
import type { DrainWaits } from "../drains/drain-waits.ts";
import { policyAccess } from "../policies/policies.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import type { ResourceService } from "../resources/ports/resource-service.ts";
import { Guard, type GuardOptions } from "../rights/guard.ts";
import type { RightsService } from "../rights/ports/rights-service.ts";
import { rightsAccess } from "../rights/rights-access.ts";
import type { RolloutService } from "../rollouts/ports/rollout-service.ts";
import { rolloutAccess } from "../rollouts/rollout-access.ts";
import type { Rollouts } from "../rollouts/rollouts.ts";
import type { RouteService } from "../routes/ports/route-service.ts";
import { routeAccess } from "../routes/route-access.ts";
import type { Traffic } from "../traffic/traffic.ts";
import type { WatchSessions } from "../watch/watch-sessions.ts";
import { weightAccess } from "../weights/weight-access.ts";
import type { Weights } from "../weights/weights.ts";
import type { XdsService } from "../xds/ports/xds-service.ts";
import { XdsAccess } from "../xds/xds-access.ts";
import type { XdsSessions } from "../xds/xds-sessions.ts";
import { AdminAccess } from "./admin-access.ts";
import { RegistryAccess } from "./registry-access.ts";
import { resourceAccess } from "./resource-access.ts";
import { TrafficAccess } from "./traffic-access.ts";
import { WatchAccess } from "./watch-access.ts";

/** What protocols may use of a control plane. Each call first checks its caller's rights. */
export interface GuardedPorts {
  readonly registry: RegistryService;
  readonly watches: WatchService;
  readonly xds: XdsService;
  readonly policies: PolicyService;
  readonly resources: ResourceService;
  readonly admin: AdminService;
  readonly backups: Backups;
  readonly traffic: TrafficService;
  readonly weights: WeightService;
  readonly rights: RightsService;
  readonly routes: RouteService;
  readonly rollouts: RolloutService;
  /** For features that check their callers themselves. */
  readonly guard: Guard;
}

export interface AccessOptions extends BackupsOptions, GuardOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly replica: RegistryReplica;
  readonly discovery: Discovery;
  readonly watches: WatchSessions;
  readonly xds: XdsSessions;
  readonly drains: DrainWaits;
  readonly admin: AdminViews;
  readonly traffic: Traffic;
  readonly weights: Weights;
  readonly rollouts: Rollouts;
}

/** All protocols share one guard. */
export function openAccess(options: AccessOptions): GuardedPorts {
  const guard = new Guard(options);
  return {
    guard,
    rights: rightsAccess(guard, options),
    registry: new RegistryAccess(guard, options.replica, options.discovery, options.weights),
    watches: new WatchAccess(guard, options.watches),
    xds: new XdsAccess(guard, options.xds),
    policies: policyAccess(guard, options.resources),
    resources: resourceAccess(guard, options.resources, options.drains),
    backups: new Backups(guard, options),
    weights: weightAccess(guard, options.resources, options.discovery),
    routes: routeAccess(guard, options),
    rollouts: rolloutAccess(guard, options),
    admin: new AdminAccess(guard, options.admin),
    traffic: new TrafficAccess(guard, options.replica, options.traffic, options.discovery),
  };
}
