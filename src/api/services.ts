import { AGENT_CONVERTER } from "../discovery/agent-status.ts";
import * as admin from "../gen/weir/v1/admin.ts";
import { BackupServiceService } from "../gen/weir/v1/backup.ts";
import * as discovery from "../gen/weir/v1/discovery.ts";
import { IdentityServiceService } from "../gen/weir/v1/identity.ts";
import {
  type Maintenance,
  MaintenanceServiceService,
  type StartMaintenanceRequest,
  type StartMaintenanceResponse,
} from "../gen/weir/v1/maintenance.ts";
import { PolicyServiceService } from "../gen/weir/v1/policy.ts";
import { RegionServiceService } from "../gen/weir/v1/region.ts";
import { ResourceServiceService } from "../gen/weir/v1/resource.ts";
import { RightsServiceService } from "../gen/weir/v1/rights.ts";
import { RolloutServiceService, RouteServiceService } from "../gen/weir/v1/route.ts";
import { StatusServiceService } from "../gen/weir/v1/status.ts";
import { TapServiceService } from "../gen/weir/v1/tap.ts";
import { WeightServiceService } from "../gen/weir/v1/weight.ts";
import { CLUSTER_MESSAGE } from "../replication/cluster-status.ts";
import { durationToMs } from "../shared/wire/duration.ts";
import { endpointFromWire, endpointToWire } from "../shared/wire/endpoint.ts";
import { convert, list, message, optional, required, same } from "../shared/wire/shape.ts";
import { tapBatchFromWire } from "../telemetry/wire/tap.ts";
import { AGENT_SERVICES } from "./agent-services.ts";
import { ALARM_REPORT_CODEC } from "./alarms.ts";
import { SERVICE_CALLERS_CODEC } from "./callers.ts";
import { diagnosisFromWire } from "./diagnosis.ts";
import { DRAIN_REPORT_CODEC } from "./registry.ts";
import { SERVER_STATUS_CODEC } from "./server.ts";
import { SERVICE_TRAFFIC_CODEC, TRAFFIC_DETAIL_CODEC } from "./traffic.ts";

/** The page size is small, because a service may have 2,000 callers and a response is limited to 4 MiB. */
const CALLERS_PAGE_SIZE = 25;

const EXPLANATION = message<discovery.ExplainResponse>()({
  endpoints: list(
    message<discovery.ExplainedEndpoint>()({
      endpoint: required("an endpoint", optional(convert(endpointFromWire, endpointToWire))),
    }),
  ),
});

/** Added to the deadline of the wait, because the record is stored first. */
const MAINTENANCE_GRACE_MS = 15_000;

const START_MAINTENANCE_CODEC = message<StartMaintenanceResponse>()({
  maintenance: required("a record", same<Maintenance | undefined>()),
  drain: required("a result", optional(DRAIN_REPORT_CODEC)),
});

/** The control plane's gRPC services. `methods` lists only the methods that need `MethodOptions`. */
export const GRPC_SERVICES = {
  ...AGENT_SERVICES,
  admin: {
    definition: admin.AdminServiceService,
    methods: {
      getStatus: { read: SERVER_STATUS_CODEC.read },
      listMembers: { read: CLUSTER_MESSAGE.read },
      diagnose: { read: diagnosisFromWire },
      listAlarms: { read: ALARM_REPORT_CODEC.read },
      listAgents: {
        read: ({ agents, replicaId }: admin.ListAgentsResponse) => ({
          agents: agents.map((agent) => ({ replicaId, ...AGENT_CONVERTER.read(agent) })),
        }),
      },
      getTraffic: { read: TRAFFIC_DETAIL_CODEC.read },
      listTraffic: {
        read: ({ services }: admin.ListTrafficResponse) => ({
          services: services.map(SERVICE_TRAFFIC_CODEC.read),
        }),
      },
      listCallers: {
        pageSize: CALLERS_PAGE_SIZE,
        read: ({ services, observed }: admin.ListCallersResponse) => ({
          services: services.map(SERVICE_CALLERS_CODEC.read),
          observedMs: durationToMs(observed) ?? 0,
        }),
      },
    },
  },
  discovery: {
    definition: discovery.DiscoveryServiceService,
    methods: { explain: { read: EXPLANATION.read } },
  },
  backups: { definition: BackupServiceService, methods: {} },
  identity: { definition: IdentityServiceService, methods: {} },
  maintenance: {
    definition: MaintenanceServiceService,
    methods: {
      startMaintenance: {
        timeoutMs: ({ deadline }: StartMaintenanceRequest) =>
          (durationToMs(deadline) ?? 0) + MAINTENANCE_GRACE_MS,
        read: START_MAINTENANCE_CODEC.read,
      },
    },
  },
  policies: { definition: PolicyServiceService, methods: {} },
  regions: { definition: RegionServiceService, methods: {} },
  resources: { definition: ResourceServiceService, methods: {} },
  rights: { definition: RightsServiceService, methods: {} },
  rollouts: { definition: RolloutServiceService, methods: {} },
  routes: { definition: RouteServiceService, methods: {} },
  status: { definition: StatusServiceService, methods: {} },
  taps: { definition: TapServiceService, methods: { tap: { read: tapBatchFromWire } } },
  weights: { definition: WeightServiceService, methods: {} },
};
