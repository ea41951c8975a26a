import { expect, test } from "vitest";
import { TestConsul } from "../../../../test/support/control-plane/consul-listener.ts";
import { aRegisterInput } from "../../../../test/support/control-plane/control-plane.ts";
import { XdsTestClient } from "../../../../test/support/control-plane/xds-client.ts";
import { aCaller, aSecuredControlPlane } from "../../../../test/support/identity/rights.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { newestVersion } from "../../../discovery/service-long-polls.ts";
import { AGENT_CAPABILITIES } from "../../../shared/core/capabilities.ts";
import { NO_LOCALITY } from "../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { ControlPlane } from "../start.ts";

const ORDERS = "default/orders" as ServiceKey;

/** Opens an agent's watch stream, and records how it ended and which services were denied. */
function watch(plane: ControlPlane, name: string, ...services: string[]) {
  const seen = { end: undefined as string | undefined, refused: [] as string[] };
  const hello = { agentId: "a", runId: "1", isDataPlane: true, locality: NO_LOCALITY };
  const session = plane.access.watches.open(
    aCaller(name),
    { ...hello, softwareVersion: "" },
    {
      send: () => true,
      heartbeat() {},
      drain() {},
      refuse: (requests) => seen.refused.push(...requests.map(({ service }) => service)),
      end(error) {
        seen.end = error?.code ?? "ok";
        session.closed(false);
      },
    },
  );
  const parts = services.map((key) => key.split("/"));
  session.subscribe(
    parts.map(([namespace = "", service = ""]) => ({ namespace, service, resume: undefined })),
  );
  return Object.assign(seen, { session });
}

function attach(plane: ControlPlane, name: string) {
  const seen = { hasEnded: false };
  const end = () => {
    seen.hasEnded = true;
    session.closed();
  };
  const session = plane.access.registry.attach(aCaller(name), "c", {
    notice() {},
    drain() {},
    end,
  });
  session.register([0], () => aRegisterInput({ id: name.replace("/", "-") }));
  return seen;
}

const unidentified = (plane: ControlPlane) =>
  plane.access.rights
    .unidentified(aCaller("reader/a"), 10)
    .calls.map(({ caller, host, verb, target }) => `${caller} ${host} ${verb} ${target}`);

test("permissive mode lists the recent calls and open streams that strict mode would reject", async () => {
  const { plane, clock, apply } = aSecuredControlPlane("permissive");
  const agent = watch(plane, "anonymous", ORDERS);
  watch(plane, "default/cart", ORDERS);
  plane.access.admin.status(aCaller("prometheus", "192.0.2.7:1"));
  plane.access.registry.catalog({ name: "dns", peer: "192.0.2.8:1", port: "dns" }, "default");
  const stream = "anonymous 127.0.0.1 watch default/orders";
  const scrape = "prometheus 192.0.2.7 inspect *";
  expect(unidentified(plane)).toEqual([stream, "dns 192.0.2.8 watch default/*", scrape]);
  await apply({ ports: { dns: "reader/dns" } });
  expect(unidentified(plane)).toEqual([stream, scrape]);
  clock.advance(11_000);
  expect(unidentified(plane)).toEqual([stream]);
  agent.session.closed(true);
  clock.advance(11_000);
  expect(unidentified(plane)).toEqual([]);
});

test("strict mode ends the streams of callers without an identity, and no others", () => {
  const { plane, setMode } = aSecuredControlPlane("permissive");
  const agents = [watch(plane, "anonymous", ORDERS), watch(plane, "default/cart", ORDERS)];
  const sessions = [attach(plane, "anonymous"), attach(plane, ORDERS)];
  const proxy = new XdsTestClient(plane).ask("endpoints", ORDERS);
  setMode("strict");
  expect(agents.map(({ end }) => end)).toEqual(["PERMISSION_DENIED", undefined]);
  expect(sessions.map(({ hasEnded }) => hasEnded)).toEqual([true, false]);
  // The whole stream is rejected, so the proxy keeps its current endpoints.
  expect(proxy.endedWith).toMatchObject({ code: "PERMISSION_DENIED" });
  expect(() => new XdsTestClient(plane)).toThrow("weir token create");
});

test("a watch stream ends when its caller gains or loses the right to watch a service", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  const [near, far] = [watch(plane, "default/web", ORDERS), watch(plane, "shop/cart", ORDERS)];
  await apply({ discovery: "namespace" });
  expect([near.end, far.end]).toEqual([undefined, "ok"]);
  const back = watch(plane, "shop/cart", ORDERS, "shop/pay");
  expect(back).toMatchObject({ end: undefined, refused: ["orders"] });
  const grants = [{ to: ["service/shop/*"], verbs: ["watch"], on: [ORDERS] }];
  await apply({ discovery: "namespace", grants });
  expect(back.end).toBe("ok");
});

test("a registration session ends when its grant is revoked or its address is no longer allowed", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  await apply({ grants: [{ to: ["reader/m"], verbs: ["register"], on: ["*"] }] });
  const [granted, own] = [attach(plane, "reader/m"), attach(plane, ORDERS)];
  await apply({});
  expect([granted.hasEnded, own.hasEnded]).toEqual([true, false]);
  await apply({ addresses: [{ for: ["service/*"], allow: ["10.0.0.0/8"] }] });
  expect(own.hasEnded).toBe(true);
});

test("a blocking query fails if its caller loses the right while it waits", async () => {
  const { plane, setMode, clock } = aSecuredControlPlane("permissive");
  plane.replica.register(aRegisterInput());
  clock.advance(10);
  const known = newestVersion(plane.replica.resolve(ORDERS));
  const { signal } = new AbortController();
  const waiting = plane.access.registry.changedSince(aCaller("anonymous"), ORDERS, known, signal);
  setMode("strict");
  plane.replica.register(aRegisterInput({ id: "b" }));
  clock.advance(10);
  await expect(waiting).rejects.toThrow("lacks the right watch");
});

test("the stream quota counts the open streams of all protocols", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  await apply({ quotas: [{ for: [`service/${ORDERS}`], streams: 2 }] });
  attach(plane, ORDERS);
  const proxy = new XdsTestClient(plane, { name: aCaller(ORDERS).name });
  expect(() => watch(plane, ORDERS)).toThrow("quota of streams: 2");
  proxy.close();
  watch(plane, ORDERS);
});

test("a disconnected agent counts as reconnected only if it reconnects with the same identity", () => {
  const { plane, clock } = aSecuredControlPlane("strict");
  plane.replica.register(aRegisterInput());
  clock.advance(10);
  const lostCount = () => plane.watches.agentStates().get("disconnected");
  watch(plane, "default/web", ORDERS).session.closed(false);
  watch(plane, "default/cart", ORDERS);
  expect(lostCount()).toBe(1);
  watch(plane, "default/web", ORDERS);
  expect(lostCount()).toBe(0);
});

test("an agent cannot report traffic on behalf of another service", () => {
  const { plane, clock } = aSecuredControlPlane("strict");
  plane.replica.register(aRegisterInput());
  clock.advance(10);
  const sums: string[] = [];
  plane.traffic.listen({
    needsInstancesOf: () => true,
    reported: (sum) => sums.push(sum.isServed ? "served" : sum.source),
  });
  const report = {
    namespace: "default",
    service: "orders",
    endpoints: [],
    retries: 1,
    unavailable: 1,
  };
  const agent = watch(plane, "default/web", ORDERS);
  agent.session.reportTraffic([
    aTrafficReport({ ...report, source: "default/cart" }),
    aTrafficReport({ ...report, source: "", isServed: true }),
  ]);
  clock.advance(1_000);
  expect(sums).toEqual(["default/web"]);
  expect(plane.drops.totals.forbidden_report).toBe(1);
  expect(agent.end).toBeUndefined();
});

test.each([
  ["shop/a", ["shop/a", "shop/b"], undefined],
  ["shop/a,shop/b,shop/c", ["shop/b", "shop/c"], ["shop/b", "shop/c"]],
  ["shop/a,shop/b", ["shop/b", "shop/c"], ["shop/a", "shop/b"]],
  ["shop/a,shop/b", undefined, ["shop/a", "shop/b"]],
])("an agent of %s that names the callers %j counts for %j", (identity, claimed, accepted) => {
  const { plane, clock } = aSecuredControlPlane("strict");
  plane.replica.register(aRegisterInput());
  clock.advance(10);
  const sums: object[] = [];
  plane.traffic.listen({ needsInstancesOf: () => true, reported: (sum) => sums.push(sum) });
  const report = aTrafficReport({ possibleSources: claimed, unavailable: 1 });
  watch(plane, identity, ORDERS).session.reportTraffic([report]);
  clock.advance(1_000);
  expect(sums).toMatchObject([{ source: "shop/a", possibleSources: accepted }]);
});

const REGISTER = "/v1/agent/service/register";

test("a Consul client cannot register a health check for another host, or change another client's service", async () => {
  const { plane, clock } = aSecuredControlPlane("strict");
  const consul = new TestConsul(plane, clock);
  const service = (host: string) => ({
    ID: "a",
    Name: "orders",
    Address: "192.0.2.7",
    Port: 80,
    Check: { HTTP: `http://${host}/`, Interval: "10s" },
  });
  consul.caller = aCaller(ORDERS, "192.0.2.7:1");
  expect((await consul.put(REGISTER, service("192.0.2.8"))).body).toContain(
    "may not have 192.0.2.8 probed",
  );
  expect((await consul.put(REGISTER, service("192.0.2.7"))).status).toBe(200);
  consul.caller = aCaller("default/cart", "192.0.2.7:1");
  expect((await consul.put(REGISTER, { ...service("192.0.2.7"), Name: "cart" })).status).toBe(403);
  expect((await consul.put("/v1/agent/service/deregister/a")).status).toBe(403);
  consul.caller = aCaller("operator/a", "192.0.2.7:1");
  expect((await consul.put("/v1/agent/service/maintenance/a?enable=true")).status).toBe(200);
  expect(plane.access.registry.holderOf(ORDERS)?.instance.registeredBy).toBe(aCaller(ORDERS).name);
  expect(plane.replica.registry.instanceCount).toBe(1);
});

test("in strict mode, a Consul client's instance expires if it was registered without an identity", async () => {
  const { plane, clock, setMode } = aSecuredControlPlane("permissive");
  const consul = new TestConsul(plane, clock);
  await consul.put(REGISTER, { ID: "old", Name: "orders", Port: 80 });
  consul.caller = aCaller(`default/cart,${ORDERS}`);
  await consul.put(REGISTER, { ID: "new", Name: "orders", Port: 81 });
  clock.advance(11_000);
  expect(unidentified(plane)).toEqual(["test 127.0.0.1 register default/orders"]);
  setMode("strict");
  for (let i = 0; i < 30; i++) {
    clock.advance(1_000);
    await null;
  }
  expect(
    plane.replica
      .resolve(ORDERS)
      .endpoints()
      .map(({ id }) => id),
  ).toEqual(["new"]);
});

test("an agent of 0.3.0 gets no watch, because it would skip guards, but a third party's agent does", () => {
  const { plane } = aSecuredControlPlane("permissive");
  const hello = { agentId: "a", isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "" };
  const sink = { send: () => true, heartbeat() {}, drain() {}, end() {} };
  const open = (capabilities: readonly string[]) => () =>
    plane.access.watches.open(aCaller("reader/a"), { ...hello, capabilities }, sink).closed(true);
  expect(open(["format-guard", "routes", "route-guards"])).toThrow(/upgrade it to 0\.4\.0/);
  for (const admitted of [AGENT_CAPABILITIES, ["resources", "routes"], []])
    expect(open(admitted)).not.toThrow();
});
