import { AGENT_CONVERTER } from "../discovery/agent-status.ts";
import * as admin from "../gen/weir/v1/admin.ts";
import { BackupServiceService } from "../gen/weir/v1/backup.ts";
import * as discovery from "../gen/weir/v1/discovery.ts";
import { GatewayServiceService } from "../gen/weir/v1/gateway.ts";
import { IdentityServiceService } from "../gen/weir/v1/identity.ts";
import { PolicyServiceService } from "../gen/weir/v1/policy.ts";
import * as registry from "../gen/weir/v1/registry.ts";
import { ResourceServiceService } from "../gen/weir/v1/resource.ts";
import { RightsServiceService } from "../gen/weir/v1/rights.ts";
import { RolloutServiceService, RouteServiceService } from "../gen/weir/v1/route.ts";
import { TapServiceService } from "../gen/weir/v1/tap.ts";
import { WeightServiceService } from "../gen/weir/v1/weight.ts";
import { CLUSTER_MESSAGE } from "../replication/cluster-status.ts";
import { durationToMs } from "../shared/wire/duration.ts";
import { endpointFromWire, endpointToWire } from "../shared/wire/endpoint.ts";
import { convert, list, message, optional, required, type ValueOf } from "../shared/wire/shape.ts";
import { batchFromWire } from "../telemetry/wire/tap.ts";
import { ALARMS } from "./alarms.ts";
import { SERVICE_CALLERS } from "./callers.ts";
import {
  DRAIN_REPORT,
  DRAIN_REQUEST,
  INSTANCE_VIEW,
  LEASE_GRANT,
  REGISTRATION,
  RENEW_RESPONSE,
  serviceSummary,
} from "./registry.ts";
import { SERVER_STATUS } from "./server.ts";
import { SERVICE_TRAFFIC, TRAFFIC_DETAIL } from "./traffic.ts";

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
export const SERVICES = {
  registry: {
    definition: registry.RegistryServiceService,
    methods: {
      register: { write: REGISTRATION.write, read: LEASE_GRANT.read },
      renew: { read: RENEW_RESPONSE.read },
      drain: {
        write: DRAIN_REQUEST.write,
        read: DRAIN_REPORT.read,
        timeoutMs: ({ deadlineMs }: ValueOf<typeof DRAIN_REQUEST>) => deadlineMs + DRAIN_GRACE_MS,
      },
      listServices: {
        read: ({ services }: registry.ListServicesResponse) => ({
          services: services.map(serviceSummary),
        }),
      },
      listInstances: {
        read: ({ instances }: registry.ListInstancesResponse) => ({
          instances: instances.map(INSTANCE_VIEW.read),
        }),
      },
    },
  },
  admin: {
    definition: admin.AdminServiceService,
    methods: {
      getStatus: { read: SERVER_STATUS.read },
      listMembers: { read: CLUSTER_MESSAGE.read },
      listAlarms: { read: ALARMS.read },
      listAgents: {
        read: ({ agents, replicaId }: admin.ListAgentsResponse) => ({
          agents: agents.map((agent) => ({ replicaId, ...AGENT_CONVERTER.read(agent) })),
        }),
      },
      getTraffic: { read: TRAFFIC_DETAIL.read },
      listTraffic: {
        read: ({ services }: admin.ListTrafficResponse) => ({
          services: services.map(SERVICE_TRAFFIC.read),
        }),
      },
      listCallers: {
        pageSize: CALLERS_PAGE_SIZE,
        read: ({ services, observed }: admin.ListCallersResponse) => ({
          services: services.map(SERVICE_CALLERS.read),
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
  resources: { definition: ResourceServiceService, methods: {} },
  rights: { definition: RightsServiceService, methods: {} },
  rollouts: { definition: RolloutServiceService, methods: {} },
  routes: { definition: RouteServiceService, methods: {} },
  taps: { definition: TapServiceService, methods: { tap: { read: batchFromWire } } },
  weights: { definition: WeightServiceService, methods: {} },
};
