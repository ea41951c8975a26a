import {
  type Client,
  credentials,
  type GrpcObject,
  loadPackageDefinition,
  type ServiceClientConstructor,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { adminChanges } from "../../../src/apps/control-plane/admin/admin-changes.ts";
import { adminPages, probePages } from "../../../src/apps/control-plane/admin/admin-pages.ts";
import { backupService } from "../../../src/apps/control-plane/backup/io/backup-server.ts";
import { eurekaApi } from "../../../src/apps/control-plane/compat/eureka/eureka-api.ts";
import { nacosApi } from "../../../src/apps/control-plane/compat/nacos/nacos-api.ts";
import { resourceService } from "../../../src/apps/control-plane/resources/io/resource-server.ts";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { weightService } from "../../../src/apps/control-plane/weights/io/weight-server.ts";
import { xdsServices } from "../../../src/apps/control-plane/xds/io/xds-server.ts";
import { HealthRegistry } from "../../../src/io/grpc/server/health.ts";
import type { GrpcService } from "../../../src/io/grpc/server/server.ts";
import { weirServices } from "../../../src/io/grpc/services/weir-services.ts";
import { startAdmin } from "../../../src/io/http/admin-listener.ts";
import { startRegistryHttp } from "../../../src/io/http/registry/registry-listener.ts";
import type { Verb } from "../../../src/ports/authorizer.ts";
import { aControlPlane, anInput, NO_ALARMS } from "../../support/control-plane.ts";
import { FakeClock } from "../../support/fake-clock.ts";
import { serveForTest } from "../../support/grpc-test-server.ts";
import { ask } from "../../support/http-client.ts";
import { waitUntil } from "../../support/wait-until.ts";

/** Every way into a control plane, and the right that it needs: one that is missing here fails the last tests. */
const lease = { service: "orders", instance_id: "a" };
const policy = { service: "orders", balancing: "random" };
const name = { kind: "Policy", name: "orders" };
const instance = { service: "orders", id: "b", address: { ip: "10.0.0.1" }, ports: [{ port: 80 }] };

const CALLS: Record<string, { readonly verb: Verb; readonly request: object }> = {
  "weir.v1.RegistryService/Register": { verb: "register", request: { instance } },
  "weir.v1.RegistryService/Renew": { verb: "register", request: { leases: [lease] } },
  "weir.v1.RegistryService/Deregister": { verb: "deregister", request: { lease } },
  "weir.v1.RegistryService/Drain": { verb: "drain", request: { lease } },
  "weir.v1.RegistryService/Undrain": { verb: "drain", request: { lease } },
  "weir.v1.RegistryService/ListServices": { verb: "list", request: {} },
  "weir.v1.RegistryService/ListInstances": { verb: "list", request: { service: "orders" } },
  "weir.v1.DiscoveryService/Resolve": { verb: "watch", request: { service: "orders" } },
  "weir.v1.DiscoveryService/Explain": { verb: "watch", request: { service: "orders" } },
  "weir.v1.AdminService/ListAgents": { verb: "inspect", request: {} },
  "weir.v1.AdminService/Evict": { verb: "admin", request: { lease } },
  "weir.v1.AdminService/GetStatus": { verb: "inspect", request: {} },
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
  "weir.v1.BackupService/ReadBackup": { verb: "admin", request: {} },
  "weir.v1.BackupService/RepairStore": { verb: "admin", request: {} },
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

const ENDPOINTS = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment";

/** Each message of a stream that does anything. */
const MESSAGES: readonly (readonly [string, Verb, object])[] = [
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
 * One stream may carry the services of a whole process, so xDS answers a request without the right as if there were nothing.
 * The first message of a report introduces the client.
 */
const XDS: readonly (readonly [string, object[]])[] = [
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

/** They say only what this server is, and whether it serves. */
const OPEN = /^grpc\.(health|reflection)\./;

const PAGES: Record<string, Verb | "open"> = {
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
  "/endpoints?service=orders": "watch",
  "/traffic": "list",
  "/trends": "list",
  "/policy?service=orders": "list",
  "/events": "inspect",
  "/findings": "inspect",
};

const CHANGES: Record<string, Verb> = {
  "/drain": "drain",
  "/undrain": "drain",
  "/evict": "admin",
  "/policy": "policy",
  "/weight": "policy",
};

const EUREKA_INSTANCE = JSON.stringify({ instance: { hostName: "127.0.0.1", port: 80 } });

/** Of Eureka's clients. */
const EUREKA: Record<string, Verb> = {
  "POST /eureka/apps/orders": "register",
  "PUT /eureka/apps/orders/a": "register",
  "DELETE /eureka/apps/orders/a": "deregister",
  "PUT /eureka/apps/orders/a/status?value=OUT_OF_SERVICE": "drain",
  "DELETE /eureka/apps/orders/a/status": "drain",
  "GET /eureka/apps": "watch",
  "GET /eureka/apps/orders": "watch",
};

const NACOS_INSTANCE = { ip: "10.0.0.1", port: 80 };

/** Of Nacos' clients. */
const NACOS: readonly (readonly [type: string, verb: Verb, body: object])[] = [
  ["InstanceRequest", "register", { type: "registerInstance", instance: NACOS_INSTANCE }],
  ["BatchInstanceRequest", "register", { instances: [NACOS_INSTANCE] }],
  ["SubscribeServiceRequest", "watch", { subscribe: true }],
  ["ServiceQueryRequest", "watch", {}],
  ["ServiceListRequest", "watch", {}],
];

let plane: ControlPlane;
let services: readonly GrpcService[];
let address: string;
let asked: Verb[];

beforeEach(async () => {
  asked = [];
  const refusal = (_: unknown, verb: Verb) => {
    asked.push(verb);
    return "not you";
  };
  plane = aControlPlane(new FakeClock(), { authorizer: { refusal } });
  plane.replica.register(anInput({ id: "a" }));
  services = weirServices({
    ...plane.access,
    health: new HealthRegistry(),
    others: [
      ...xdsServices(plane.access.xds),
      resourceService(plane.access.resources),
      weightService(plane.access.weights),
      backupService(plane.access.backups),
    ],
  });
  address = await serveForTest(services);
});

/** A client that was made without our code. */
function clientOf(path: string): { readonly client: Client; readonly method: string } {
  const [service = "", method = ""] = path.split("/");
  const files = ["registry", "discovery", "admin", "policy", "resource", "backup", "weight"].map(
    (name) => `weir/v1/${name}.proto`,
  );
  files.push("envoy/service/discovery/v3/ads.proto", "envoy/service/load_stats/v3/lrs.proto");
  const loaded = loadPackageDefinition(loadSync(files, { includeDirs: ["proto"], keepCase: true }));
  const found = service
    .split(".")
    .reduce<GrpcObject>((names, name) => names[name] as GrpcObject, loaded);
  const Type = found as unknown as ServiceClientConstructor;
  const client = new Type(address, credentials.createInsecure());
  onTestFinished(() => client.close());
  return { client, method };
}

test.each(Object.entries(CALLS))(
  "%s needs a right, and does nothing without",
  async (path, { verb, request }) => {
    const { client, method } = clientOf(path);
    const before = plane.discovery.version;
    const call = Reflect.get(client, method).bind(client);
    const error = await new Promise<ServiceError>((resolve) => call(request, resolve));
    expect(error.code).toBe(status.PERMISSION_DENIED);
    expect(asked).toEqual([verb]);
    expect(plane.discovery.version).toBe(before);
  },
);

test.each(MESSAGES)("a message on %s needs the right to %s", async (path, verb, message) => {
  const { client, method } = clientOf(path);
  const before = plane.discovery.version;
  const stream = Reflect.get(client, method).call(client);
  const refused = new Promise<number>((resolve) => {
    stream.on("error", ({ code }: ServiceError) => resolve(code));
    stream.on("data", ({ registered }: { registered?: { results: { code: number }[] } }) => {
      if (registered !== undefined) resolve(registered.results[0]?.code ?? 0);
    });
  });
  stream.write({ hello: { agent_id: "agent", client_id: "client" } });
  stream.write(message);
  expect(await refused).toBe(status.PERMISSION_DENIED);
  stream.cancel();
  expect(asked).toEqual([verb]);
  expect(plane.discovery.version).toBe(before);
});

test.each(XDS)("%s needs the right to watch, and tells nothing without", async (path, messages) => {
  const { client, method } = clientOf(path);
  const stream = Reflect.get(client, method).call(client);
  stream.on("error", () => undefined);
  const answered = new Promise<object>((resolve) => stream.once("data", resolve));
  for (const message of messages) stream.write(message);
  expect(JSON.stringify(await answered)).not.toContain("127.0.0.1");
  await waitUntil("the right is checked", 20_000, async () => asked.length > 0);
  expect(new Set(asked)).toEqual(new Set(["watch"]));
  stream.cancel();
});

test.each(Object.entries(PAGES))("%s of the admin port needs: %s", async (path, verb) => {
  const pages = { ...probePages(plane, () => false), ...adminPages(plane, NO_ALARMS) };
  const admin = await startAdmin("127.0.0.1:0", pages);
  onTestFinished(() => admin.stop());
  const port = Number(admin.address.split(":")[1]);
  const answer = await ask({ port }, { path, headers: { host: "localhost" } });
  expect(asked).toEqual(verb === "open" ? [] : [verb]);
  expect(answer.status).toBe(verb === "open" ? 200 : 403);
});

test.each(Object.entries(CHANGES))("a change by %s needs: %s", async (path, verb) => {
  const changes = adminChanges(plane.access);
  const admin = await startAdmin("127.0.0.1:0", {}, { changes });
  onTestFinished(() => admin.stop());
  const fields = { service: "orders", instance: "a", balancing: "random", weight: 1 };
  const answer = await fetch(`http://${admin.address}${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(fields),
  });
  expect(answer.status).toBe(403);
  expect(asked).toEqual([verb]);
});

test.each(Object.entries(EUREKA))("%s of the Eureka API needs: %s", async (call, verb) => {
  const api = eurekaApi(plane.access.registry);
  const about = { name: "the Eureka API", flag: "--eureka", security: {} };
  const port = await startRegistryHttp("127.0.0.1:0", api, about);
  onTestFinished(() => port.stop());
  const [method = "", path = ""] = call.split(" ");
  const body = method === "POST" ? EUREKA_INSTANCE : null;
  const answer = await fetch(`http://${port.address}${path}`, { method, body });
  expect(answer.status).toBe(403);
  expect(asked).toEqual([verb]);
});

test.each(NACOS)("%s of a Nacos client needs: %s", async (type, verb, body) => {
  const api = nacosApi(plane.access.registry, new FakeClock());
  const caller = { name: "anonymous", peer: "test" };
  api.connect(caller, { send: async () => undefined, fail: () => undefined });
  const answer = await api.request(caller, { type, body: { serviceName: "orders", ...body } });
  expect(answer.body).toMatchObject({
    resultCode: 500,
    message: expect.stringContaining("not you"),
  });
  // A name may be either of two services.
  expect([...new Set(asked)]).toEqual([verb]);
});

test("no way into a control plane is missing here", () => {
  const methods = services.flatMap(({ definition }) =>
    Object.values(definition).map(({ path }) => path.slice(1)),
  );
  const known = [...Object.keys(CALLS), ...[...MESSAGES, ...XDS].map(([path]) => path)];
  expect(new Set(known)).toEqual(new Set(methods.filter((path) => !OPEN.test(path))));
  const pages = { ...probePages(plane, () => false), ...adminPages(plane, NO_ALARMS) };
  const paths = Object.keys(PAGES).map((path) => path.split("?")[0]);
  expect(new Set(paths)).toEqual(new Set(Object.keys(pages)));
  expect(Object.keys(CHANGES)).toEqual(Object.keys(adminChanges(plane.access)));
});
