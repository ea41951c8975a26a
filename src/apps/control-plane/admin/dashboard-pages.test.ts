import { expect, onTestFinished, test } from "vitest";
import {
  aRegisterInput,
  NO_ALARMS,
  TestAgent,
} from "../../../../test/support/control-plane/control-plane.ts";
import {
  aRolloutService,
  TEST_PRINCIPAL,
} from "../../../../test/support/control-plane/rolled-out-service.ts";
import { aCaller, aSecuredControlPlane } from "../../../../test/support/identity/rights.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import type { AdminPages } from "../../../api/admin-pages.ts";
import { type InstanceId, serviceKey } from "../../../shared/core/names.ts";
import type { SecurityMode } from "../../../shared/core/trust.ts";
import { adminPages } from "./admin-pages.ts";

const { signal } = new AbortController();

interface TestInstance {
  readonly version?: string;
  readonly weight?: number;
  readonly priority?: number;
  readonly health?: "unhealthy";
  readonly isPlaintext?: boolean;
}

function aMesh(mode: SecurityMode = "strict") {
  const { plane, clock, apply } = aSecuredControlPlane(mode);
  onTestFinished(() => void plane.stop());
  const pages = adminPages(plane, NO_ALARMS);
  return {
    plane,
    clock,
    apply: (kind: string, name: string, spec: object) => apply(spec, { kind, name }),
    remove: (kind: string, name: string) =>
      plane.access.resources.delete(
        aCaller("operator/a"),
        { kind, namespace: "default", name },
        { etag: "", requestId: "", isValidateOnly: false },
      ),
    register(id: string, { version = "v1", isPlaintext, ...more }: TestInstance = {}) {
      const metadata = new Map([["version", version]]);
      if (!isPlaintext) metadata.set("weir-tls", "mesh");
      plane.replica.register(aRegisterInput({ id, metadata, leaseMs: 300_000, ...more }));
      plane.replica.publish();
      clock.advance(10);
    },
    async page<Page extends keyof AdminPages>(page: Page, search = "", by = "reader/a") {
      const path = `/${page.replace("?", "")}`;
      const query = new Map(new URLSearchParams(search));
      const answer = await pages[path]?.({ path, query, caller: aCaller(by), signal });
      return answer?.body as AdminPages[Page];
    },
  };
}

const V1 = { subset: { version: "v1" } };
const V2 = { subset: { version: "v2" } };
const NO_SHARE = "the service's Route gives it no share";

test.each<[string, TestInstance, object | undefined, string | undefined]>([
  ["an ordinary instance", {}, undefined, undefined],
  ["weight 0", { weight: 0 }, undefined, "its weight is 0, and other endpoints have a higher one"],
  [
    "a backup",
    { priority: 1 },
    undefined,
    "its priority is 1, and endpoints with a lower number can serve",
  ],
  [
    "a plaintext instance",
    { isPlaintext: true },
    undefined,
    "it has no mutual TLS, and callers send no plaintext in strict mode",
  ],
  ["a version that the Route omits", { version: "v2" }, { backends: [V1] }, NO_SHARE],
  [
    "a backend with weight 0",
    { version: "v2" },
    { backends: [V1, { ...V2, weight: 0 }] },
    NO_SHARE,
  ],
  [
    "a version behind a catch-all rule",
    { version: "v2" },
    { rules: [{ backends: [V1] }] },
    NO_SHARE,
  ],
  [
    "a fallback",
    { version: "v2" },
    { backends: [V1, { ...V2, fallback: true }] },
    "it is a fallback of the Route, and the preferred backends can serve",
  ],
  [
    "a version that one rule selects",
    { version: "v2" },
    { backends: [V1], rules: [{ matches: [{ method: "PUT" }], backends: [V2] }] },
    undefined,
  ],
  ["a mirror", { version: "v2" }, { backends: [V1], rules: [{ mirror: V2 }] }, undefined],
  [
    "a fallback in use",
    { version: "v2" },
    {
      backends: [{ subset: { version: "v3" } }, { ...V2, fallback: true }],
      rules: [{ matches: [{ method: "PUT" }], backends: [V1] }],
    },
    undefined,
  ],
  [
    "a backup that is alone in its backend",
    { version: "v2", priority: 1 },
    { backends: [V1, V2] },
    undefined,
  ],
])(
  "/instances gives the reason, if any, why %s gets no requests",
  async (_, second, route, why) => {
    const mesh = aMesh();
    mesh.register("a");
    mesh.register("b", second);
    if (route !== undefined) await mesh.apply("Route", "orders", route);
    const rows = await mesh.page("instances?", "service=orders");
    expect(rows.map(({ whyUnused }) => whyUnused)).toEqual([undefined, why]);
  },
);

test.each<[string, TestInstance, TestInstance, object]>([
  ["a backup", { health: "unhealthy" }, { priority: 1 }, {}],
  ["a backup of a plaintext instance", { isPlaintext: true }, { priority: 1 }, {}],
  ["weight 0", { weight: 0 }, { weight: 0 }, {}],
  [
    "a fallback",
    { health: "unhealthy" },
    { version: "v2" },
    { backends: [V1, { ...V2, fallback: true }] },
  ],
])("/instances gives no reason for %s when nothing better can serve", async (_, a, b, route) => {
  const mesh = aMesh();
  mesh.register("a", a);
  mesh.register("b", b);
  await mesh.apply("Route", "orders", route);
  const rows = await mesh.page("instances?", "service=orders");
  expect(rows[1]).toMatchObject({ id: "b", whyUnused: undefined });
});

test("/instances gives no reason for a plaintext instance in permissive mode", async () => {
  const mesh = aMesh("permissive");
  mesh.register("a", { isPlaintext: true });
  expect(await mesh.page("instances?", "service=orders")).toMatchObject([{ whyUnused: undefined }]);
});

test("/instances names the rollout as the reason for a version that it has rolled back", async () => {
  const service = aRolloutService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  await service.change("abort");
  await service.run(1);
  const query = new Map([["service", "orders"]]);
  const request = { path: "", query, caller: TEST_PRINCIPAL, signal };
  const answer = await adminPages(service.plane, NO_ALARMS)["/instances"]?.(request);
  expect(answer?.body).toMatchObject([
    { id: "v1", whyUnused: undefined },
    { id: "v2", whyUnused: "the rollout gives its version no share" },
  ]);
});

test("/instances names an instance's maintenance, and its reason to a caller that may list maintenance", async () => {
  const mesh = aMesh();
  mesh.register("a");
  const grants = [{ to: ["service/shop/cart"], verbs: ["list"], on: ["default/orders"] }];
  await mesh.apply("Rights", "main", { grants });
  const target = { service: serviceKey("default", "orders"), instanceId: "a" as InstanceId };
  const { maintenance } = mesh.plane.access.registry;
  await maintenance.startFor("Consul", aCaller("operator/a"), { target, reason: "new disk" });
  mesh.clock.advance(60_000);
  const shownTo = async (by: string) =>
    (await mesh.page("instances?", "service=orders", by))[0]?.maintenance;
  expect(await shownTo("reader/a")).toEqual({ reason: "new disk", forMs: 60_000 });
  expect(await shownTo("shop/cart")).toEqual({});
});

test("/traffic marks a service while a caller has ejected one of its instances", async () => {
  const mesh = aMesh();
  mesh.register("a");
  const hasEjected = async () => (await mesh.page("traffic")).services[0]?.hasEjected;
  mesh.plane.traffic.reported(aTrafficReport({ endpoints: [{ ejectedBy: 1 }] }));
  mesh.clock.advance(1_000);
  expect(await hasEjected()).toBe(true);
  mesh.clock.advance(20_000);
  expect(await hasEjected()).toBeUndefined();
});

test("/search lists an exact match first, and counts the matches that it omits", async () => {
  const mesh = aMesh();
  for (let i = 10; i < 40; i++) mesh.register(`Web-1${i}`);
  mesh.register("web-1");
  mesh.register("other");
  const { instances, moreCount } = await mesh.page("search", "q=WEB-1");
  expect([instances[0]?.id, instances.length, moreCount]).toEqual(["web-1", 20, 11]);
  expect((await mesh.page("search", `q=${instances[0]?.address}`)).instances[0]?.address).toBe(
    instances[0]?.address,
  );
  expect(await mesh.page("search", "q=nothing")).toEqual({ instances: [], moreCount: 0 });
});

test("/traffic lists the services that have only resources on request, until the resources are deleted", async () => {
  const mesh = aMesh();
  mesh.register("a");
  await mesh.apply("Route", "orders", {});
  await mesh.apply("Route", "edge", { rules: [{ backends: [{ service: "orders" }] }] });
  await mesh.apply("Access", "billing", { allow: [{ callers: ["orders"] }] });
  await mesh.apply("Rights", "main", {});
  const listed = async (search: string) =>
    (await mesh.page("traffic", search)).services.map((one) => [
      one.name,
      one.configuredBy,
      one.isRouted,
    ]);
  const orders = ["orders", undefined, undefined];
  expect(await listed("")).toEqual([orders]);
  expect(await listed("configured")).toEqual([
    orders,
    ["billing", ["Access"], undefined],
    ["edge", ["Route"], true],
  ]);
  await expect(mesh.page("traffic", "configured", "shop/cart")).rejects.toMatchObject({
    code: "PERMISSION_DENIED",
  });
  await mesh.remove("Route", "edge");
  await mesh.remove("Access", "billing");
  expect(await listed("configured")).toEqual([orders]);
});

test("/rules shows the Access of a service without instances, and the namespace's rule only to its readers", async () => {
  const mesh = aMesh();
  const allow = [{ callers: ["web"], methods: ["GET"] }];
  await mesh.apply("Access", "orders", { allow, audit: true });
  await mesh.apply("NamespaceAccess", "default", { exceptions: [{ callers: ["pay/*"] }] });
  const grants = [{ to: ["service/shop/cart"], verbs: ["list"], on: ["default/orders"] }];
  await mesh.apply("Rights", "main", { grants });
  const accessFor = async (by: string) => (await mesh.page("rules?", "service=orders", by)).access;
  expect(await accessFor("shop/cart")).toEqual({
    allow,
    audit: true,
    unguardedCount: 0,
    bypasses: [],
    bypassCount: 0,
    firewalledCount: 0,
  });
  mesh.register("a", { isPlaintext: true });
  expect(await accessFor("reader/a")).toMatchObject({
    allow,
    namespaceAllow: [{ callers: ["default/*", "pay/*"] }],
    unguardedCount: 1,
    bypasses: [{ instanceId: "a", reason: expect.stringContaining("behind no agent") }],
  });
});

test("/routes drops a deleted rule at once, and a removed backend when its requests have stopped", async () => {
  const mesh = aMesh();
  mesh.register("a");
  const beta = { name: "beta", matches: [{ method: "PUT" }], backends: [V2] };
  await mesh.apply("Route", "orders", { backends: [V1, V2], rules: [beta] });
  const names = ["beta version=v2", "default version=v1", "default version=v2"];
  const routes = names.map((name) => {
    const [rule = "", backend = ""] = name.split(" ");
    return { rule, backend, succeeded: 1, failed: 0, latencySumMs: 1 };
  });
  mesh.plane.traffic.reported(aTrafficReport({ routes, endpoints: [{ succeeded: 3 }] }));
  mesh.clock.advance(1_000);
  const shown = async () =>
    (await mesh.page("routes?", "service=orders")).routes.map(
      (one) => `${one.rule} ${one.backend}`,
    );
  expect(await shown()).toEqual(names);
  await mesh.apply("Route", "orders", { backends: [V1] });
  expect(await shown()).toEqual(names.slice(1));
  mesh.clock.advance(30_000);
  expect(await shown()).toEqual(["default version=v1"]);
  await mesh.remove("Route", "orders");
  expect(await shown()).toEqual([]);
});

test("/events lists the changes of the resources that the caller may read", async () => {
  const mesh = aMesh();
  const grants = [
    { to: ["service/shop/cart"], verbs: ["inspect"], on: ["*"] },
    { to: ["service/shop/cart"], verbs: ["list"], on: ["default/orders"] },
  ];
  await mesh.apply("Rights", "main", { grants });
  await mesh.apply("Route", "orders", {});
  await mesh.apply("Route", "orders", {});
  await mesh.remove("Route", "orders");
  await mesh.apply("Access", "billing", {});
  await mesh.apply("NamespaceAccess", "default", {});
  const said = async (by: string, search = "") =>
    (await mesh.page("events", search, by)).map(
      (one) => `${one.kind} ${one.resource?.kind} ${one.namespace}/${one.service}`,
    );
  const readable = [
    "deleted Route default/orders",
    "applied Route default/orders",
    "applied Rights /",
  ];
  expect(await said("reader/a")).toEqual([
    "applied NamespaceAccess default/",
    "applied Access default/billing",
    ...readable,
  ]);
  expect(await said("shop/cart")).toEqual(readable);
  expect(await said("shop/cart", "count=1")).toEqual(readable.slice(0, 1));
  expect((await mesh.page("events"))[2]?.reason).toBe(
    "spiffe://weir/operator/a deleted the Route default/orders (revision 3)",
  );
});

test("/events omits a resource that was written again with the same content", async () => {
  const mesh = aMesh();
  await mesh.apply("Route", "orders", {});
  const { store } = mesh.plane.resources;
  for (const { key, spec } of store.history.list())
    await store.write({ key, spec, expected: "", changedBy: "signer", changeId: `again ${key}` });
  expect((await mesh.page("events")).map(({ kind }) => kind)).toEqual(["applied"]);
});

test("/traffic does not take a service that exists only for its failover for a Route", async () => {
  const mesh = aMesh();
  await mesh.apply("Access", "orders", {});
  mesh.plane.discovery.keepListed(new Set([serviceKey("default", "orders")]));
  mesh.plane.discovery.publish();
  const [orders] = (await mesh.page("traffic", "configured")).services;
  expect(orders?.configuredBy).toEqual(["Access"]);
  expect(orders?.isRouted).toBeUndefined();
});

test("/agents names an agent's services and a gateway's Route", async () => {
  const mesh = aMesh();
  new TestAgent(mesh.plane, "a", true, [], "", { served: ["default/orders"], gatewayRoute: "" });
  new TestAgent(mesh.plane, "b", true, [], "", { served: [], gatewayRoute: "default/edge" });
  expect((await mesh.page("agents")).map((one) => [one.services, one.gatewayRoute])).toEqual([
    [["default/orders"], undefined],
    [undefined, "default/edge"],
  ]);
});
