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
import { weirGrpcServices } from "../../../src/api/grpc/weir-services.ts";
import { adminPostRoutes } from "../../../src/apps/control-plane/admin/admin-changes.ts";
import {
  adminPages,
  createProbeRoutes,
} from "../../../src/apps/control-plane/admin/admin-pages.ts";
import { eurekaApi } from "../../../src/apps/control-plane/compat/eureka/eureka-api.ts";
import { startRegistryHttp } from "../../../src/apps/control-plane/compat/http/registry-listener.ts";
import { nacosApi } from "../../../src/apps/control-plane/compat/nacos/nacos-api.ts";
import { resourceService } from "../../../src/apps/control-plane/resources/io/resource-server.ts";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import type { GrpcService } from "../../../src/shared/grpc/server/server.ts";
import { startAdminPort } from "../../../src/shared/http/admin-listener.ts";
import type { PermissionVerb } from "../../../src/shared/listener/authorizer.ts";
import {
  aControlPlane,
  aRegisterInput,
  NO_ALARMS,
} from "../../support/control-plane/control-plane.ts";
import { startTestGrpcServer } from "../../support/control-plane/grpc-test-server.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import {
  ADMIN_PAGE_RIGHTS,
  ADMIN_POST_RIGHTS,
  EUREKA_ROUTE_RIGHTS,
  GRPC_METHOD_RIGHTS,
  IDENTITY_METHOD_RIGHTS,
  NACOS_REQUEST_RIGHTS,
  SAMPLE_EUREKA_JSON,
  STREAM_MESSAGE_RIGHTS,
  UNGUARDED_METHODS,
  XDS_SAMPLE_REQUESTS,
} from "./access-table.ts";

let plane: ControlPlane;
let services: readonly GrpcService[];
let address: string;
let asked: PermissionVerb[];

beforeEach(async () => {
  asked = [];
  const refusal = (_: unknown, verb: PermissionVerb) => {
    asked.push(verb);
    return "not you";
  };
  plane = aControlPlane(new FakeClock(), { authorizer: { refusal } });
  plane.replica.register(aRegisterInput({ id: "a" }));
  services = weirGrpcServices({
    ...plane.access,
    alarms: NO_ALARMS,
    health: new HealthRegistry(),
    others: [
      resourceService(plane.access.resources),
      // Omits RightsService: querying one's own rights requires no right, and other tests cover that service.
      ...plane.features.grpc().filter(({ definition }) => !("getVerdict" in definition)),
    ],
  });
  address = await startTestGrpcServer(services);
});

/** Creates a gRPC client directly from the proto files, without Weir's client code. */
function clientOf(path: string): { readonly client: Client; readonly method: string } {
  const [service = "", method = ""] = path.split("/");
  const files = [
    "registry",
    "discovery",
    "admin",
    "policy",
    "resource",
    "backup",
    "gateway",
    "maintenance",
    "region",
    "route",
    "tap",
    "weight",
  ].map((name) => `weir/v1/${name}.proto`);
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

test.each(Object.entries(GRPC_METHOD_RIGHTS))(
  "%s is denied and has no effect without the required right",
  async (path, { verb, request }) => {
    const { client, method } = clientOf(path);
    const before = plane.discovery.version;
    const call = Reflect.get(client, method).bind(client);
    const error = await new Promise<ServiceError>((resolve) =>
      Reflect.get(client, method).responseStream
        ? call(request).on("error", resolve).resume()
        : call(request, resolve),
    );
    expect(error.code).toBe(status.PERMISSION_DENIED);
    expect(asked).toEqual([verb]);
    expect(plane.discovery.version).toBe(before);
  },
);

test.each(STREAM_MESSAGE_RIGHTS)(
  "a message on the stream %s is denied without the %s right",
  async (path, verb, message) => {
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
  },
);

test.each(XDS_SAMPLE_REQUESTS)(
  "%s reveals no endpoints without the watch right",
  async (path, messages) => {
    const { client, method } = clientOf(path);
    const stream = Reflect.get(client, method).call(client);
    stream.on("error", () => undefined);
    const answered = new Promise<object>((resolve) => stream.once("data", resolve));
    for (const message of messages) stream.write(message);
    expect(JSON.stringify(await answered)).not.toContain("127.0.0.1");
    await waitUntil("the right is checked", async () => asked.length > 0);
    expect(new Set(asked)).toEqual(new Set(["watch"]));
    stream.cancel();
  },
);

test.each(Object.entries(ADMIN_PAGE_RIGHTS))(
  "the admin page %s requires the access level %s",
  async (path, verb) => {
    const pages = {
      ...createProbeRoutes(plane, () => false).pages,
      ...adminPages(plane, NO_ALARMS),
    };
    const admin = await startAdminPort("127.0.0.1:0", pages);
    onTestFinished(() => admin.stop());
    const port = Number(admin.address.split(":")[1]);
    const answer = await sendRequestTo({ port }, { path, headers: { host: "localhost" } });
    expect(asked).toEqual(verb === "open" ? [] : [verb]);
    expect(answer.status).toBe(verb === "open" ? 200 : 403);
  },
);

test.each(Object.entries(ADMIN_POST_RIGHTS))(
  "POST %s on the admin port requires the %s right",
  async (path, verb) => {
    const changes = adminPostRoutes(plane.access);
    const admin = await startAdminPort("127.0.0.1:0", {}, { changes });
    onTestFinished(() => admin.stop());
    const fields = { service: "orders", instance: "a", balancing: "random", weight: 1 };
    const answer = await fetch(`http://${admin.address}${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(fields),
    });
    expect(answer.status).toBe(403);
    expect(asked).toEqual([verb]);
  },
);

// Skips the metadata update, which reads the instance first.
test.each(Object.entries(EUREKA_ROUTE_RIGHTS).filter(([call]) => !call.includes("metadata")))(
  "%s of the Eureka API requires the %s right",
  async (call, verb) => {
    const api = eurekaApi(plane.access.registry);
    const about = { name: "the Eureka API", flag: "--eureka", security: {} };
    const port = await startRegistryHttp("127.0.0.1:0", api, about);
    onTestFinished(() => port.stop());
    const [method = "", path = ""] = call.split(" ");
    const body = method === "POST" ? SAMPLE_EUREKA_JSON : null;
    const answer = await fetch(`http://${port.address}${path}`, { method, body });
    expect(answer.status).toBe(403);
    expect(asked).toEqual([verb]);
  },
);

test.each(NACOS_REQUEST_RIGHTS)("a Nacos %s requires the %s right", async (type, verb, body) => {
  const api = nacosApi(plane.access.registry, new FakeClock());
  const caller = { name: "anonymous", peer: "test" };
  api.connect(caller, { send: async () => undefined, fail: () => undefined });
  const answer = await api.request(caller, { type, body: { serviceName: "orders", ...body } });
  expect(answer.body).toMatchObject({
    resultCode: 500,
    message: expect.stringContaining("not you"),
  });
  // The right may be checked twice, because one Nacos service name can map to two Weir services.
  expect([...new Set(asked)]).toEqual([verb]);
});

test("the access table lists every gRPC method and admin route of the control plane", () => {
  const methods = services.flatMap(({ definition }) =>
    Object.values(definition).map(({ path }) => path.slice(1)),
  );
  const known = [
    ...Object.keys(GRPC_METHOD_RIGHTS),
    ...[...STREAM_MESSAGE_RIGHTS, ...XDS_SAMPLE_REQUESTS].map(([path]) => path),
  ];
  // callers.full.test.ts covers the calls that need a cluster with identities.
  const guarded = methods.filter(
    (path) =>
      !UNGUARDED_METHODS.test(path) &&
      (path in GRPC_METHOD_RIGHTS || !(path in IDENTITY_METHOD_RIGHTS)),
  );
  expect(new Set(known)).toEqual(new Set(guarded));
  const pages = { ...createProbeRoutes(plane, () => false).pages, ...adminPages(plane, NO_ALARMS) };
  const paths = Object.keys(ADMIN_PAGE_RIGHTS).map((path) => path.split("?")[0]);
  expect(new Set(paths)).toEqual(new Set(Object.keys(pages)));
  expect(Object.keys(ADMIN_POST_RIGHTS)).toEqual(Object.keys(adminPostRoutes(plane.access)));
});
