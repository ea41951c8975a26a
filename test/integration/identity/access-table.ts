import type { PermissionVerb } from "../../../src/shared/listener/authorizer.ts";

/**
 * Lists every control plane API and the right that it requires. access.full.test.ts and callers.full.test.ts fail if an
 * API is missing. A request that names `orders` needs the right for that service. Any other request needs the right for
 * all services.
 */

/**
 * The right that an API requires. `member`: any identity. `public`: none, but an invalid certificate is rejected.
 * `open`: no check at all.
 */
export type AccessRequirement = PermissionVerb | "member" | "public" | "open";

const lease = { service: "orders", instance_id: "a" };
const policy = { service: "orders", balancing: "random" };
const name = { kind: "Policy", name: "orders" };
const instance = { service: "orders", id: "b", address: { ip: "10.0.0.1" }, ports: [{ port: 80 }] };

export const GRPC_METHOD_RIGHTS: Record<
  string,
  { readonly verb: PermissionVerb; readonly request: object }
> = {
  "weir.v1.RegistryService/Register": { verb: "register", request: { instance } },
  "weir.v1.RegistryService/Renew": { verb: "register", request: { leases: [lease] } },
  "weir.v1.RegistryService/Deregister": { verb: "deregister", request: { lease } },
  "weir.v1.RegistryService/Drain": { verb: "drain", request: { lease } },
  "weir.v1.RegistryService/Undrain": { verb: "drain", request: { lease } },
  "weir.v1.RegistryService/ListServices": { verb: "list", request: {} },
  "weir.v1.RegistryService/ListInstances": { verb: "list", request: { service: "orders" } },
  "weir.v1.DiscoveryService/Resolve": { verb: "watch", request: { service: "orders" } },
  "weir.v1.DiscoveryService/WatchEndpoints": { verb: "watch", request: { service: "orders" } },
  "weir.v1.DiscoveryService/Explain": { verb: "watch", request: { service: "orders" } },
  "weir.v1.AdminService/ListAgents": { verb: "inspect", request: {} },
  "weir.v1.AdminService/Evict": { verb: "admin", request: { lease } },
  "weir.v1.AdminService/GetStatus": { verb: "inspect", request: {} },
  "weir.v1.AdminService/Diagnose": { verb: "inspect", request: {} },
  "weir.v1.AdminService/ListAlarms": { verb: "inspect", request: {} },
  "weir.v1.AdminService/ListMembers": { verb: "inspect", request: {} },
  "weir.v1.AdminService/ListTraffic": { verb: "list", request: {} },
  "weir.v1.AdminService/ListCallers": { verb: "list", request: {} },
  "weir.v1.AdminService/GetTraffic": { verb: "list", request: { service: "orders" } },
  "weir.v1.ResourceService/ApplyResources": {
    verb: "policy",
    request: { resources: [{ name, spec: "{}" }] },
  },
  "weir.v1.ResourceService/GetResource": { verb: "list", request: { name } },
  "weir.v1.ResourceService/ListResources": { verb: "list", request: {} },
  "weir.v1.ResourceService/DeleteResource": { verb: "policy", request: { name } },
  "weir.v1.ResourceService/ListResourceRevisions": { verb: "list", request: { name } },
  "weir.v1.ResourceService/RollbackResource": { verb: "policy", request: { name } },
  "weir.v1.ResourceService/WaitForResource": { verb: "list", request: { name } },
  "weir.v1.ResourceService/ListResourceKinds": { verb: "list", request: {} },
  "weir.v1.BackupService/CreateBackup": { verb: "admin", request: {} },
  "weir.v1.BackupService/AddBackupKey": { verb: "identity", request: {} },
  "weir.v1.BackupService/ReadBackup": { verb: "admin", request: {} },
  "weir.v1.BackupService/RepairStore": { verb: "admin", request: {} },
  "weir.v1.RouteService/ExplainRoute": { verb: "list", request: { service: "orders" } },
  "weir.v1.RouteService/ReviewRoute": { verb: "list", request: { service: "orders" } },
  "weir.v1.RouteService/ReviewCallers": { verb: "list", request: {} },
  "weir.v1.RolloutService/StartRollout": { verb: "policy", request: { service: "orders" } },
  "weir.v1.RolloutService/ChangeRollout": {
    verb: "policy",
    request: { service: "orders", action: "abort" },
  },
  "weir.v1.RolloutService/GetRollout": { verb: "list", request: { service: "orders" } },
  "weir.v1.RolloutService/ListRollouts": { verb: "list", request: {} },
  "weir.v1.GatewayService/ReportGateway": {
    verb: "watch",
    request: { run_id: "r", namespace: "default", route: "orders" },
  },
  "weir.v1.StatusService/GetReportedStatus": { verb: "inspect", request: {} },
  "weir.v1.RegionService/ListRegions": { verb: "inspect", request: {} },
  "weir.v1.RegionService/ListImports": { verb: "list", request: {} },
  "weir.v1.TapService/Tap": { verb: "tap", request: { service: "orders", tap_id: "t" } },
  "weir.v1.MaintenanceService/StartMaintenance": {
    verb: "drain",
    request: { target: { service: "orders", instance_id: "missing" } },
  },
  "weir.v1.MaintenanceService/EndMaintenance": {
    verb: "drain",
    request: { target: { service: "orders", instance_id: "missing" } },
  },
  "weir.v1.MaintenanceService/ListMaintenance": { verb: "list", request: {} },
  "weir.v1.WeightService/SetWeight": { verb: "policy", request: { service: "orders" } },
  "weir.v1.PolicyService/ApplyPolicy": { verb: "policy", request: { policy } },
  "weir.v1.PolicyService/GetPolicy": { verb: "list", request: { service: "orders" } },
  "weir.v1.PolicyService/ListPolicies": { verb: "list", request: {} },
  "weir.v1.PolicyService/DeletePolicy": { verb: "policy", request: { service: "orders" } },
  "weir.v1.PolicyService/ListPolicyRevisions": { verb: "list", request: { service: "orders" } },
  "weir.v1.PolicyService/RollbackPolicy": {
    verb: "policy",
    request: { service: "orders", revision: 1 },
  },
};

/** The gRPC methods that exist, or have this requirement, only in a cluster with identities. */
export const IDENTITY_METHOD_RIGHTS: Record<string, AccessRequirement> = {
  "weir.v1.ResourceService/ListResourceKinds": "member",
  "weir.v1.RightsService/GetCaller": "public",
  "weir.v1.RightsService/GetVerdict": "public",
  "weir.v1.RightsService/ListUnidentifiedCalls": "inspect",
  "weir.v1.PeerService/CheckPeer": "open",
  "weir.v1.IdentityService/GetRoots": "open",
  "weir.v1.IdentityService/Join": "open",
  "weir.v1.IdentityService/RenewCertificates": "open",
  "weir.v1.IdentityService/GetTrust": "member",
  "weir.v1.IdentityService/GetPodReadiness": "member",
  "weir.v1.IdentityService/GetAuthority": "inspect",
  "weir.v1.IdentityService/ListHolders": "inspect",
  "weir.v1.IdentityService/CreateToken": "identity",
  "weir.v1.IdentityService/DeleteToken": "identity",
  "weir.v1.IdentityService/Revoke": "identity",
  "weir.v1.IdentityService/Rotate": "identity",
  "weir.v1.IdentityService/SetMode": "identity",
  "weir.v1.RegionService/InviteRegion": "identity",
  "weir.v1.RegionService/JoinRegion": "identity",
  "weir.v1.RegionService/ResumeRegions": "identity",
  "grpc.health.v1.Health/Check": "open",
};

const ENDPOINTS = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment";

/** Each streaming gRPC message that has an effect, as [method, required right, sample message]. */
export const STREAM_MESSAGE_RIGHTS: readonly (readonly [string, PermissionVerb, object])[] = [
  ["weir.v1.RegistryService/Attach", "register", { register: { registrations: [{ instance }] } }],
  ["weir.v1.RegistryService/Attach", "register", { health: { reports: [{ lease, health: 2 }] } }],
  ["weir.v1.RegistryService/Attach", "deregister", { deregister: { leases: [lease] } }],
  [
    "weir.v1.DiscoveryService/Watch",
    "watch",
    { subscribe: { subscriptions: [{ service: "orders" }] } },
  ],
  ["weir.v1.DiscoveryService/Watch", "watch", { subscribe: { all: true } }],
];

/**
 * The xDS methods, with sample messages. One stream may carry all services of a process, so an unauthorized request
 * gets an empty result, not an error. The first message of a load report only identifies the client.
 */
export const XDS_SAMPLE_REQUESTS: readonly (readonly [string, object[]])[] = [
  [
    "envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources",
    [{ type_url: ENDPOINTS, resource_names: ["default/orders"] }],
  ],
  [
    "envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources",
    [{ type_url: ENDPOINTS, resource_names_subscribe: ["default/orders"] }],
  ],
  [
    "envoy.service.load_stats.v3.LoadReportingService/StreamLoadStats",
    [{}, { cluster_stats: [{ cluster_name: "default/orders" }] }],
  ],
];

/**
 * Matches the methods to which no right applies. Health and reflection only describe the server and its status.
 * The calls of other regions carry their own credentials, which regions/joining.test.ts checks.
 */
export const UNGUARDED_METHODS = /^grpc\.(health|reflection)\.|^weir\.v1\.RegionLinkService\//;

export const ADMIN_PAGE_RIGHTS: Record<string, PermissionVerb | "open"> = {
  "/healthz": "open",
  "/readyz": "open",
  "/version": "open",
  "/status": "inspect",
  "/metrics": "inspect",
  "/members": "inspect",
  "/agents": "inspect",
  "/alarms": "inspect",
  "/prometheus/targets": "inspect",
  "/services": "list",
  "/instances?service=orders": "list",
  "/search?q=a": "list",
  "/endpoints?service=orders": "watch",
  "/traffic": "list",
  "/routes?service=orders": "list",
  "/rules?service=orders": "list",
  "/tap?service=orders&id=t": "tap",
  "/trends": "list",
  "/gateways": "list",
  "/regions": "inspect",
  "/imports": "list",
  "/imports?service=orders": "list",
  "/reported": "inspect",
  "/reported?service=orders": "list",
  "/policy?service=orders": "list",
  "/events": "inspect",
  "/findings": "inspect",
};

export const ADMIN_POST_RIGHTS: Record<string, PermissionVerb> = {
  "/drain": "drain",
  "/undrain": "drain",
  "/evict": "admin",
  "/policy": "policy",
  "/weight": "policy",
};

export const SAMPLE_EUREKA_JSON = JSON.stringify({ instance: { hostName: "127.0.0.1", port: 80 } });

export const EUREKA_ROUTE_RIGHTS: Record<string, PermissionVerb> = {
  "POST /eureka/apps/orders": "register",
  "PUT /eureka/apps/orders/a": "register",
  "DELETE /eureka/apps/orders/a": "deregister",
  "PUT /eureka/apps/orders/a/status?value=OUT_OF_SERVICE": "drain",
  "DELETE /eureka/apps/orders/a/status": "drain",
  "PUT /eureka/apps/orders/a/metadata?key=value": "register",
  "GET /eureka/apps": "watch",
  "GET /eureka/apps/delta": "watch",
  "GET /eureka/instances/a": "watch",
  "GET /eureka/vips/orders": "watch",
  "GET /eureka/svips/orders": "watch",
  "GET /eureka/apps/orders": "watch",
};

const NACOS_INSTANCE = { ip: "10.0.0.1", port: 80 };

export const NACOS_REQUEST_RIGHTS: readonly (readonly [
  type: string,
  verb: PermissionVerb,
  body: object,
])[] = [
  ["InstanceRequest", "register", { type: "registerInstance", instance: NACOS_INSTANCE }],
  ["BatchInstanceRequest", "register", { instances: [NACOS_INSTANCE] }],
  ["SubscribeServiceRequest", "watch", { subscribe: true }],
  ["ServiceQueryRequest", "watch", {}],
  ["ServiceListRequest", "watch", {}],
];

const NACOS_QUERY = "serviceName=orders&ip=127.0.0.1&port=80";

export const NACOS_ROUTE_RIGHTS: Record<string, AccessRequirement> = {
  [`POST /nacos/v1/ns/instance?${NACOS_QUERY}`]: "register",
  [`DELETE /nacos/v1/ns/instance?${NACOS_QUERY}`]: "deregister",
  [`PUT /nacos/v1/ns/instance/beat?${NACOS_QUERY}`]: "register",
  [`GET /nacos/v1/ns/instance/list?${NACOS_QUERY}`]: "watch",
  "GET /nacos/v1/ns/service/list?pageNo=1&pageSize=10": "watch",
  "GET /nacos/v1/ns/operator/metrics": "member",
};

export const SAMPLE_CONSUL_SERVICE = { ID: "a", Name: "orders", Port: 80, Check: { TTL: "1m" } };
export const SAMPLE_CONSUL_ENTRY = {
  Node: "n",
  Address: "127.0.0.1",
  Service: { Service: "orders", Port: 80 },
};

/** Per Consul route: the required right, the path suffix and the request body. All writes target `orders`. */
export const CONSUL_ROUTE_RIGHTS: Record<string, readonly [AccessRequirement, string?, object?]> = {
  "PUT agent/service/register": ["register", "", SAMPLE_CONSUL_SERVICE],
  "PUT agent/service/deregister/": ["deregister", "a"],
  "PUT agent/service/maintenance/": ["drain", "a?enable=true"],
  "PUT agent/maintenance": ["drain", "?enable=true"],
  "PUT agent/check/register": ["register", "", { Name: "c", ServiceID: "a", TTL: "1m" }],
  "PUT agent/check/deregister/": ["register", "service:a"],
  "PUT agent/check/pass/": ["register", "service:a"],
  "PUT agent/check/warn/": ["register", "service:a"],
  "PUT agent/check/fail/": ["register", "service:a"],
  "PUT agent/check/update/": ["register", "service:a", { Status: "passing" }],
  "PUT catalog/register": ["register", "", SAMPLE_CONSUL_ENTRY],
  "PUT catalog/deregister": ["deregister", "", { Node: "n" }],
  "GET agent/self": ["member"],
  "GET agent/members": ["member"],
  "GET agent/services": ["watch"],
  "GET agent/checks": ["watch"],
  "GET agent/service/": ["watch", "a"],
  "GET agent/health/service/id/": ["watch", "a"],
  "GET agent/health/service/name/": ["watch", "orders"],
  "GET catalog/services": ["watch"],
  "GET catalog/nodes": ["watch"],
  "GET catalog/node/": ["watch", "n"],
  "GET catalog/node-services/": ["watch", "n"],
  "GET catalog/datacenters": ["member"],
  "GET catalog/service/": ["watch", "orders"],
  "GET health/service/": ["watch", "orders"],
  "GET health/checks/": ["watch", "orders"],
  "GET health/node/": ["watch", "n"],
  "GET health/state/": ["watch", "any"],
  "GET status/leader": ["member"],
  "GET status/peers": ["member"],
};
