import { expect, test } from "vitest";
import { aFailoverAgent, meshEndpoints } from "../../../test/support/proxy/failover-agent.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { AttemptListener } from "../exchange.ts";
import { usableInstance } from "../upstream/destination.ts";

const Failover = { targets: [{ service: "default/orders--us" }] };
const Import = { region: "us", service: "default/orders", callers: ["*"] };
const DRAINING = meshEndpoints("eu", 1, { state: "draining" });
const US = meshEndpoints("us", 1);

function portsOf(numbers: Record<string, number>) {
  return Object.entries(numbers).map(([name, port]) => ({
    name,
    port,
    protocol: "http1" as const,
  }));
}

function withPorts(endpoints: Endpoint[], numbers: Record<string, number>): Endpoint[] {
  return endpoints.map((one) => ({ ...one, ports: portsOf(numbers) }));
}

async function outcomeOf(agent: ReturnType<typeof aFailoverAgent>, request = {}) {
  const result = agent.send(request);
  await agent.pass(3_000);
  return { ...result, obstacle: agent.failovers()[0]?.reason ?? "" };
}

const READS = { callers: ["web"], methods: ["GET"], paths: ["/a/*"] };

test.each([
  ["are not reported", undefined, undefined, "us", /^$/],
  ["omit the caller", [{ callers: ["shop"] }], undefined, "eu", /us do not allow default\/web/],
  [
    "name its SPIFFE ID",
    [{ callers: ["spiffe://weir/ns/default/svc/web"] }],
    undefined,
    "us",
    /^$/,
  ],
  [
    "name another trust domain",
    [{ callers: ["spiffe://x/ns/default/svc/web"] }],
    undefined,
    "eu",
    /do not allow/,
  ],
  ["allow only some requests", [READS], undefined, "us", /fewer methods or paths/],
  ["allow other paths", [{ ...READS, paths: ["/a/c"] }], [READS], "eu", /fewer methods or paths/],
  ["cover the local rules", [{ callers: ["default/*"], paths: ["/a*"] }], [READS], "us", /^$/],
])("the other region's access rules %s", async (_, access, allow, by, obstacle) => {
  const agent = aFailoverAgent();
  agent.publish("orders", DRAINING, { Failover, Access: { allow } });
  agent.publish("orders--us", US, { Import: { ...Import, access } });
  expect(await outcomeOf(agent, { method: "GET", path: "/a/b" })).toMatchObject({
    by,
    obstacle: expect.stringMatching(obstacle),
  });
});

test("a request without any other chance goes to a region whose last known rules refuse it", async () => {
  const agent = aFailoverAgent();
  agent.publish("orders", [], { Failover });
  agent.publish("orders--us", US, { Import: { ...Import, access: [] } });
  expect((await outcomeOf(agent)).by).toBe("us");
});

test.each([
  [8080, { admin: 8080, http: 9090 }, 9090],
  [80, { admin: 1, http: 2 }, 2],
  [8080, { admin: 1, web: 8080 }, 8080],
  [8080, { main: 1 }, 1],
  [9090, { main: 1 }, undefined],
  [8080, { admin: 8080 }, undefined],
  [8080, { admin: 1, web: 2 }, undefined],
])(
  "a call to port %i reaches its counterpart among %j, or stays local",
  async (called, theirs, port) => {
    const own = { http: 8080, admin: 9090 };
    const request = { host: `orders.weir:${called}` };
    const [agent, late] = [aFailoverAgent(), aFailoverAgent()];
    agent.publish("orders", withPorts(DRAINING, own), { Failover });
    late.publish("orders", [], { Failover: { ...Failover, ports: portsOf(own) } });
    for (const [one, by] of [
      [agent, "eu"],
      [late, "503"],
    ] as const) {
      one.publish("orders--us", withPorts(US, theirs), { Import });
      expect(await outcomeOf(one, request)).toMatchObject(
        port
          ? { by: "us", port, obstacle: "" }
          : { by, obstacle: expect.stringMatching(`orders--us has no port.*${called}`) },
      );
    }
  },
);

test.each([
  ["a gateway's Route selects it", "edge", { service: "orders" }, /rule beta of default\/edge/],
  ["the service's own Route selects it", "orders", {}, /rule beta of default\/orders/],
])("a version is missing in the other region, and %s", async (_, owner, backend, obstacle) => {
  const agent = aFailoverAgent();
  const Route = {
    rules: [{ name: "beta", backends: [{ ...backend, subset: { version: "v2" } }] }],
  };
  agent.plane.table.subscribe("default", "edge");
  agent.publish("edge", [], owner === "edge" ? { Route } : {});
  const specs = { Failover, ...(owner === "orders" && { Route }) };
  agent.publish("orders", meshEndpoints("eu", 1, { version: "v2" }), specs);
  agent.publish("orders--us", US, { Import });
  const request = { host: `${owner}.weir` };
  expect((await outcomeOf(agent, request)).obstacle).toMatch(obstacle);
  agent.publish("orders", meshEndpoints("eu", 1, { version: "v2", state: "draining" }), specs);
  expect((await outcomeOf(agent, request)).by).toBe("eu");
  agent.publish("orders", [], specs);
  expect((await outcomeOf(agent, request)).by).toBe("503");
});

test("an obstacle is reported together with the drain, and so is a target that has not been tested", () => {
  const agent = aFailoverAgent();
  agent.publish("orders", meshEndpoints("eu", 1), { Failover });
  agent.publish("orders--us", US, { Import });
  agent.publish("orders", DRAINING, { Failover });
  expect(agent.failovers()).toMatchObject([{ isUnreachable: true }]);
});

test("a target uses the local service's affinity, unless it has a Policy of its own", () => {
  const { plane, publish } = aFailoverAgent();
  const policy = () => plane.table.lookup("default", "orders--us")?.settings.policy;
  publish("orders", [], { Failover });
  publish("orders--us", US, { Import }, "round_robin");
  publish("orders", [], { Failover }, "source_hash");
  expect(policy()).toBe("source_hash");
  publish("orders--us", US, { Import, Policy: { balancing: {} } }, "round_robin");
  expect(policy()).toBe("round_robin");
});

test("an upstream for one instance loses it as soon as another region can replace it", () => {
  const { plane, publish } = aFailoverAgent();
  publish("orders", DRAINING, { Failover });
  const orders = plane.table.lookup("default", "orders") ?? expect.unreachable();
  expect(usableInstance(orders, "eu0")).toBeDefined();
  publish("orders--us", US, { Import });
  expect(usableInstance(orders, "eu0")).toBeUndefined();
});

test("a withdrawn export is named as such", () => {
  const { plane, publish } = aFailoverAgent();
  publish("orders", [], { Failover });
  publish("orders--us", [], {});
  expect(plane.table.lookup("default", "orders--us")?.whyEmpty()).toContain("withdrawn the export");
});

test("long bodies are kept within a shared limit until their responses begin, and only if a standby exists", () => {
  const { publish, send } = aFailoverAgent();
  const listeners: AttemptListener[] = [];
  const keeps = (mib: number) => {
    send({ attempt: (...given) => void listeners.push(given[4]) });
    return listeners.at(-1)?.keepsLongBody?.(mib * 2 ** 20);
  };
  publish("orders", meshEndpoints("eu", 1), { Failover });
  expect([16, 16, 17, 16, 16, 1].map(keeps)).toEqual([true, true, false, true, true, false]);
  listeners[0]?.headReceived?.();
  listeners[1]?.attemptEnded("client-gone", 0, "");
  expect([16, 15].map(keeps)).toEqual([true, true]);
  publish("orders", meshEndpoints("eu", 1), {});
  expect(keeps(1)).toBe(false);
});

test.each([
  ["is unreachable", { http: 8080, admin: 9090 }, "closed", /version=v1 are unreachable/],
  ["lacks a called port", { http: 8080 }, undefined, /no port that matches the port admin/],
] as const)(
  "the version that a rule selects %s, although another is fine",
  async (_, ports, fault, obstacle) => {
    const [agent, own] = [aFailoverAgent(), { http: 8080, admin: 9090 }];
    const Route = { rules: [{ backends: [{ subset: { version: "v1" } }] }] };
    agent.publish("orders", withPorts(meshEndpoints("eu", 1), own), { Failover, Route });
    const fine = withPorts(meshEndpoints("fine", 1, { version: "v2" }), own);
    agent.publish("orders--us", [...withPorts(US, ports), ...fine], { Import });
    if (fault) agent.faults.set("us", fault);
    await agent.pass(2_000);
    expect((await outcomeOf(agent, { host: "orders.weir:9090" })).obstacle).toMatch(obstacle);
  },
);

test("a target whose application fails every request is an obstacle, until the failures are old", async () => {
  const agent = aFailoverAgent();
  agent.publish("orders", DRAINING, { Failover });
  agent.publish("orders--us", US, { Import });
  agent.faults.set("us", "errors");
  await agent.load(3);
  expect(agent.failovers()[0]?.reason).toContain("keep failing");
  await agent.pass(12_000);
  expect(agent.failovers()[0]?.reason).toBe("");
});

test("a port that only the newest instance has keeps its meaning, and a call to it counts for an hour", async () => {
  const agent = aFailoverAgent();
  const next = withPorts(meshEndpoints("new", 1, { state: "draining" }), {
    http: 8080,
    admin: 9090,
  });
  agent.publish("orders", [...withPorts(DRAINING, { http: 8080 }), ...next], { Failover });
  agent.publish("orders--us", withPorts(US, { http: 1, admin: 2 }), { Import });
  expect((await outcomeOf(agent, { host: "orders.weir:9090" })).port).toBe(2);
  const ports = agent.plane.table.lookup("default", "orders")?.standby?.ports;
  expect(
    [59, 61].map((minutes) => ports?.expected(agent.clock.nowMs() + minutes * 60_000).length),
  ).toEqual([1, 0]);
});
