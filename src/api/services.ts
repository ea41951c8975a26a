import { AGENT_CONVERTER } from "../discovery/agent-status.ts";
import * as admin from "../gen/weir/v1/admin.ts";
import { BackupServiceService } from "../gen/weir/v1/backup.ts";
import * as discovery from "../gen/weir/v1/discovery.ts";
import { GatewayServiceService } from "../gen/weir/v1/gateway.ts";
import { IdentityServiceService } from "../gen/weir/v1/identity.ts";
import { PolicyServiceService } from "../gen/weir/v1/policy.ts";
import { RegionServiceService } from "../gen/weir/v1/region.ts";
import * as registry from "../gen/weir/v1/registry.ts";
import { ResourceServiceService } from "../gen/weir/v1/resource.ts";
import { RightsServiceService } from "../gen/weir/v1/rights.ts";
import { RolloutServiceService, RouteServiceService } from "../gen/weir/v1/route.ts";
import { StatusServiceService } from "../gen/weir/v1/status.ts";
import { TapServiceService } from "../gen/weir/v1/tap.ts";
import { WeightServiceService } from "../gen/weir/v1/weight.ts";
import { CLUSTER_MESSAGE } from "../replication/cluster-status.ts";
import { durationToMs } from "../shared/wire/duration.ts";
import { endpointFromWire, endpointToWire } from "../shared/wire/endpoint.ts";
import { convert, list, message, optional, required, type ValueOf } from "../shared/wire/shape.ts";
import { tapBatchFromWire } from "../telemetry/wire/tap.ts";
import { ALARM_REPORT_CODEC } from "./alarms.ts";
import { SERVICE_CALLERS_CODEC } from "./callers.ts";
import {
  DRAIN_REPORT_CODEC,
  DRAIN_REQUEST_CODEC,
  INSTANCE_VIEW_CODEC,
  LEASE_GRANT_CODEC,
  REGISTRATION_CODEC,
  RENEW_RESPONSE_CODEC,
  serviceSummaryFromWire,
} from "./registry.ts";
import { SERVER_STATUS_CODEC } from "./server.ts";
import { SERVICE_TRAFFIC_CODEC, TRAFFIC_DETAIL_CODEC } from "./traffic.ts";

/** Added to a drain's deadline to get the RPC timeout, so that a DEADLINE response arrives in time. */
const DRAIN_GRACE_MS = 5_000;

/** The page size is small, because a service may have 2,000 callers and a response is limited to 4 MiB. */
const CALLERS_PAGE_SIZE = 25;

const EXPLANATION = message<discovery.ExplainResponse>()({
  endpoints: list(
    message<discovery.ExplainedEndpoint>()({
      endpoint: required("an endpoint", optional(convert(endpointFromWire, endpointToWire))),
    }),
  ),
});

/** The control plane's gRPC services. `methods` lists only the methods that need `MethodOptions`. */
export const GRPC_SERVICES = {
  registry: {
    definition: registry.RegistryServiceService,
    methods: {
      register: { write: REGISTRATION_CODEC.write, read: LEASE_GRANT_CODEC.read },
      renew: { read: RENEW_RESPONSE_CODEC.read },
      drain: {
        write: DRAIN_REQUEST_CODEC.write,
        read: DRAIN_REPORT_CODEC.read,
        timeoutMs: ({ deadlineMs }: ValueOf<typeof DRAIN_REQUEST_CODEC>) =>
          deadlineMs + DRAIN_GRACE_MS,
      },
      listServices: {
        read: ({ services }: registry.ListServicesResponse) => ({
          services: services.map(serviceSummaryFromWire),
        }),
      },
      listInstances: {
        read: ({ instances }: registry.ListInstancesResponse) => ({
          instances: instances.map(INSTANCE_VIEW_CODEC.read),
        }),
      },
    },
  },
  admin: {
    definition: admin.AdminServiceService,
    methods: {
      getStatus: { read: SERVER_STATUS_CODEC.read },
      listMembers: { read: CLUSTER_MESSAGE.read },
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
  gateways: { definition: GatewayServiceService, methods: {} },
  identity: { definition: IdentityServiceService, methods: {} },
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
