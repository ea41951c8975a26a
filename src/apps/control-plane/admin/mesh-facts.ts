import type { AlarmReport } from "../../../api/alarms.ts";
import type { ServiceCallers } from "../../../api/callers.ts";
import type {
  InstanceFacts,
  MeshFacts,
  ServiceFacts,
  ServiceMeasurements,
} from "../../../diagnosis/facts.ts";
import {
  isExternal,
  isOnlyExternal,
  summarizeExternal,
} from "../../../discovery/core/external-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { RegisteredService } from "../../../registry/core/record.ts";
import { STANDALONE_CLUSTER_SUMMARY } from "../../../replication/cluster-status.ts";
import type { MaintenanceRecords } from "../maintenance/maintenance-records.ts";
import { listMaintenance } from "../maintenance/maintenance-views.ts";
import type { RegionOverviewSource } from "../regions/region-overview.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import type { Rights } from "../rights/rights.ts";
import { reviewServices } from "../routes/callers/caller-review.ts";
import type { CallerSources } from "../routes/callers/connected-callers.ts";
import { reportServiceCallers } from "../service-access/service-callers.ts";
import { collectReportedStatus, type StatusSource } from "../status/reported-status.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import type { ServiceWeights } from "../weights/weights.ts";
import type { AdminViews } from "./admin-views.ts";

/** The address that CLI commands use when `--server` is omitted. */
const DEFAULT_ADDRESS = "127.0.0.1:7400";

export interface MeshFactsSource extends StatusSource, RegionOverviewSource, CallerSources {
  readonly admin: AdminViews;
  readonly replica: RegistryReplica;
  readonly discovery: Discovery;
  readonly traffic: MeshTraffic;
  readonly weights: ServiceWeights;
  readonly rights: Rights;
  readonly maintenanceRecords: MaintenanceRecords;
}

type OwnServiceFacts = ServiceFacts & { readonly callers: ServiceCallers };

export type ReplicaFacts = Omit<MeshFacts, "services"> & {
  readonly services: readonly OwnServiceFacts[];
};

/** Collects the input of the finding and alarm rules. Expensive facts are getters, computed only when read. */
export function collectMeshFacts(
  plane: MeshFactsSource,
  alarms: AlarmReport | undefined,
  measure?: (service: RegisteredService) => ServiceMeasurements,
): ReplicaFacts {
  const { admin, replica, discovery } = plane;
  const server = Object.assign(admin.resources(), admin.status());
  const listened = server.listeners.find(({ name }) => name === "grpc")?.address ?? DEFAULT_ADDRESS;
  const address = listened.replace(/^(0\.0\.0\.0|\[::\])/, "127.0.0.1");
  const { certificate } = admin.counts();
  const services = [...replica.registry.services.values()]
    .filter(({ key }) => !isOnlyExternal(discovery.find(key)))
    .map((one) => serviceFacts(plane, one, measure?.(one)));
  let allCallers: ServiceCallers[] | undefined;
  let differences: ReturnType<typeof reviewServices> | undefined;
  return {
    cliVersion: server.softwareVersion,
    wallMs: server.wallMs,
    target: {
      address,
      flags: address === DEFAULT_ADDRESS ? "" : ` --server ${address}`,
      certificate: certificate && {
        subject: server.replicaId,
        names: "",
        validFromMs: certificate.validFromMs,
        validUntilMs: certificate.expiresAtMs,
      },
    },
    server,
    cluster: admin.cluster() ?? STANDALONE_CLUSTER_SUMMARY,
    agents: admin.allAgents(),
    services,
    get externalServices() {
      return discovery.views().filter(isExternal).map(summarizeExternal);
    },
    alarms,
    reported: collectReportedStatus(plane),
    regions: plane.features.open.regionTrust.overview(),
    get maintenance() {
      return listMaintenance(plane.maintenanceRecords);
    },
    get callers() {
      allCallers ??= services.map(({ callers }) => callers);
      return allCallers;
    },
    get callerSupport() {
      differences ??= reviewServices(plane, discovery.views());
      return { differences, isPartial: false };
    },
    meshMode: plane.rights.rules?.mode,
    clonedReplicaIds: admin.ca?.clonedIds,
    sharedHolders: admin.ca?.sharedHolders,
  };
}

function serviceFacts(
  { replica, discovery, traffic, weights, rights, maintenanceRecords }: MeshFactsSource,
  { key, namespace, name, defaults, records, states, hasConflictingDefaults }: RegisteredService,
  measured: ServiceMeasurements | undefined,
): OwnServiceFacts {
  let instances: InstanceFacts[] | undefined;
  let callers: ServiceCallers | undefined;
  return {
    namespace,
    name,
    protocol: defaults?.protocol ?? "http1",
    policy: defaults?.policy ?? "",
    operatorPolicy: discovery.find(key)?.defaults?.policy,
    instanceCount: records.size,
    healthyCount: states.healthy,
    hasConflictingDefaults,
    measured,
    get callers() {
      callers ??= reportServiceCallers(key, discovery, traffic, rights.rules?.mode);
      return callers;
    },
    /** Sorted, so that every replica names the same instances in a finding. */
    get instances() {
      instances ??= Array.from(records.values(), (record) => ({
        instance: record.instance,
        state: record.endpoint.state,
        effectiveWeight: weights.explain(key, record.endpoint).weight,
        isDraining: record.isDraining,
        isInMaintenance: maintenanceRecords.isInMaintenance(key, record.endpoint),
        leaseRemainingMs: replica.leaseRemainingMs(record),
        defaults: record.defaults,
      })).sort((a, b) => (a.instance.id < b.instance.id ? -1 : 1));
      return instances;
    },
  };
}
