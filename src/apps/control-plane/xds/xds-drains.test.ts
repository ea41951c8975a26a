import { beforeEach, expect, test } from "vitest";
import {
  aControlPlane,
  type aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import {
  anEnvoyXdsClient,
  registerOrders,
  XdsTestClient,
} from "../../../../test/support/control-plane/xds-client.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import type { DrainResult } from "../../../drains/core/drain-result.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { ControlPlane } from "../start.ts";

let clock: FakeClock;
let plane: ControlPlane;

beforeEach(() => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
  clock.advance(10);
});

const register = (...ids: number[]): void => {
  for (const id of ids) registerAs(id);
};

function registerAs(id: number, more: Parameters<typeof aRegisterInput>[0] = {}): void {
  registerOrders(plane, id, more);
  clock.advance(10);
}

/** Starts draining instance `i1` of `orders`. */
function startDrain(): { readonly ends: string[]; readonly result: Promise<DrainResult> } {
  const result = plane.replica.drain(aLeaseKey("i1"), 60_000, new AbortController().signal);
  const ends: string[] = [];
  void result.then(({ outcome }) => ends.push(outcome));
  return { ends, result };
}

test("a drain waits until a proxy has acknowledged the endpoint's removal", async () => {
  register(1, 2);
  const proxy = anEnvoyXdsClient(plane);
  const drain = startDrain();
  await new Promise(setImmediate);
  clock.advance(12_000);
  await null;
  expect(drain.ends).toEqual([]);
  proxy.ack("member");
  clock.advance(11_000);
  expect((await drain.result).outcome).toBe("safe");
});

test("a drain assumes that gRPC clients are idle 10 s after they acknowledge the removal", async () => {
  register(1, 2);
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const drain = plane.replica.drain(aLeaseKey("i1"), 60_000, new AbortController().signal);
  const ends: string[] = [];
  void drain.then(({ outcome }) => ends.push(outcome));
  await new Promise(setImmediate);
  clock.advance(11_000);
  expect(client.endpoints).toBe("0 10.0.0.2:8080*100");
  client.ack("endpoints");
  clock.advance(9_000);
  await null;
  expect(ends).toEqual([]);
  clock.advance(2_000);
  const { outcome, pending } = await drain;
  expect(outcome).toBe("safe");
  expect(pending).toMatchObject([
    { kind: "assumed-idle", detail: expect.stringContaining("1 gRPC") },
  ]);
});

test("a drain of the only instance starts its 10 s wait for calls when a replacement registers", async () => {
  register(1);
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const drain = startDrain();
  await new Promise(setImmediate);
  clock.advance(20_000);
  client.ack("endpoints");
  expect(client.endpoints).toBe("0 10.0.0.1:8080*100");
  register(2);
  expect(client.endpoints).toBe("0 10.0.0.2:8080*100");
  client.ack("endpoints");
  clock.advance(9_000);
  await null;
  expect(drain.ends).toEqual([]);
  clock.advance(2_000);
  expect((await drain.result).outcome).toBe("safe");
});

test("a drain still waits for calls after the instance deregisters or a client unsubscribes", async () => {
  register(1, 2);
  const staying = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const leaving = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const drain = startDrain();
  await new Promise(setImmediate);
  clock.advance(10);
  staying.ack("endpoints");
  leaving.request("endpoints", { names: [] });
  await plane.replica.deregister(aLeaseKey("i1"));
  clock.advance(9_000);
  await null;
  expect(drain.ends).toEqual([]);
  clock.advance(2_000);
  expect((await drain.result).outcome).toBe("safe");
});

test("a drain keeps waiting when a client reports no calls only for a different service", async () => {
  register(1, 2);
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const caller = { name: "anonymous", peer: "10.0.0.9:1" };
  const busy = { cluster: "default/orders", inProgress: 5, succeeded: 0, failed: 0, dropped: 0 };
  const [orders, billing] = [
    plane.access.xds.openLoads(caller),
    plane.access.xds.openLoads(caller),
  ];
  const drain = startDrain();
  await new Promise(setImmediate);
  clock.advance(10);
  client.ack("endpoints");
  for (let i = 0; i < 4; i++) {
    orders.reported([busy]);
    billing.reported([]);
    clock.advance(2_000);
  }
  await null;
  expect(drain.ends).toEqual([]);
});

test("a drain ends sooner when a client reports no calls in flight", async () => {
  register(1, 2);
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const loads = plane.access.xds.openLoads({ name: "anonymous", peer: "10.0.0.9:1" });
  const report = (inProgress: number): void => {
    const load = { cluster: "default/orders", inProgress, succeeded: 0, failed: 0, dropped: 0 };
    loads.reported([load]);
    clock.advance(2_000);
  };
  const drain = plane.replica.drain(aLeaseKey("i1"), 60_000, new AbortController().signal);
  const ends: string[] = [];
  void drain.then(({ outcome }) => ends.push(outcome));
  await new Promise(setImmediate);
  clock.advance(10);
  client.ack("endpoints");
  report(0);
  report(1);
  await null;
  // The first report may have been made before the client applied the drain.
  expect(ends).toEqual([]);
  report(0);
  expect(await drain).toMatchObject({ outcome: "safe", pending: [] });
});

const IDLE = { cluster: "default/orders", inProgress: 0, succeeded: 0, failed: 0, dropped: 0 };

test.each([
  ["a gRPC client omits the service", "gRPC Go", [], [], 10],
  ["an Envoy with its own listeners reports no requests", "envoy", [], [IDLE], 10],
  ["an Envoy with a route to the service reports no requests", "envoy", ["orders"], [IDLE], 10],
  [
    "an Envoy without a known route has called it",
    "envoy",
    ["web"],
    [{ ...IDLE, succeeded: 1 }],
    10,
  ],
  ["an Envoy only uses another service", "envoy", ["web"], [IDLE], 2],
])("a drain is not confirmed if %s", async (_, userAgent, filters, report, seconds) => {
  register(1, 2);
  const client = new XdsTestClient(plane, { userAgent })
    .ask("endpoints", "default/orders")
    .ack("endpoints");
  for (const name of filters) client.ask("filter", name);
  const loads = plane.access.xds.openLoads({ name: "anonymous", peer: "10.0.0.9:1" });
  const drain = startDrain();
  await new Promise(setImmediate);
  clock.advance(10);
  client.ack("endpoints");
  for (let i = 0; i < 6; i++) {
    loads.reported(report);
    clock.advance(2_000);
  }
  const { waitedMs, pending } = await drain.result;
  expect(Math.floor(waitedMs / 1_000)).toBe(seconds);
  expect(pending).toMatchObject([{ kind: "assumed-idle" }]);
});

test("a drain waits 10 s for a client that closed its stream, and 30 s if the connection broke", async () => {
  register(1, 2);
  for (const [isByClient, countsForMs] of [
    [true, 10_000],
    [false, 30_000],
  ] as const) {
    new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints").close(isByClient);
    const drain = plane.replica.drain(aLeaseKey("i1"), 60_000, new AbortController().signal);
    const ends: string[] = [];
    void drain.then(({ outcome }) => ends.push(outcome));
    await new Promise(setImmediate);
    clock.advance(countsForMs - 1_000);
    await null;
    expect(ends).toEqual([]);
    clock.advance(2_000);
    expect(await drain).toMatchObject({
      outcome: "safe",
      pending: isByClient ? [] : [{ kind: "assumed-idle" }],
    });
    await plane.replica.undrain(aLeaseKey("i1"));
    clock.advance(10);
  }
});

test("a drain waits for a client whose first list had only the draining instance", async () => {
  register(1);
  const drain = () => plane.replica.drain(aLeaseKey("i1"), 0, new AbortController().signal);
  await drain();
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  register(2);
  client.ack("endpoints");
  expect(await drain()).toMatchObject({ outcome: "deadline", pending: [{ kind: "in-flight" }] });
});

test("a drain does not wait for clients that never received the instance", async () => {
  register(1, 2);
  const drain = startDrain();
  await new Promise(setImmediate);
  clock.advance(10);
  for (let i = 0; i < 3; i++) {
    new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints").close();
  }
  new XdsTestClient(plane).ask("endpoints", "default/orders");
  clock.advance(300);
  expect(await drain.result).toMatchObject({ outcome: "safe", pending: [] });
});

async function withPolicy(balancing: string): Promise<void> {
  const policy = { namespace: "default", service: "orders", balancing };
  const change = { etag: "", isValidateOnly: false, requestId: "" };
  await plane.access.policies.apply({ name: "me", peer: "" }, policy, change);
  clock.advance(10);
}

test.each([
  ["gRPC C-core linux Python", "0 10.0.0.2:8080*100, 0 10.0.0.1:8080*100", []],
  ["gRPC Go", "0 10.0.0.2:8080*100", ["safe"]],
])(
  "a drain waits for sticky sessions only if the client supports them: %s",
  async (userAgent, listed, ends) => {
    register(1, 2);
    await withPolicy("adaptive?session=cookie:home&sessionDrain=30s");
    const client = new XdsTestClient(plane, { userAgent })
      .ask("endpoints", "default/orders")
      .ack("endpoints");
    const drain = startDrain();
    await new Promise(setImmediate);
    clock.advance(100);
    expect(client.ack("endpoints").endpoints).toBe(listed);
    clock.advance(31_000);
    expect(client.ack("endpoints").endpoints).toBe("0 10.0.0.2:8080*100");
    clock.advance(9_000);
    await new Promise(setImmediate);
    expect(drain.ends).toEqual(ends);
    clock.advance(2_000);
    expect((await drain.result).outcome).toBe("safe");
  },
);

test.each([
  ["promote", ["10.0.0.2", "10.0.0.1"], ["10.0.0.2"]],
  ["abort", ["10.0.0.1"], ["10.0.0.1"]],
] as const)(
  "after the rollout action %s, an instance stays listed for sticky sessions only if its version was replaced",
  async (action, during, after) => {
    for (const id of [1, 2]) registerAs(id, { metadata: new Map([["version", `v${id}`]]) });
    await withPolicy("adaptive?session=cookie:home&sessionDrain=30s");
    plane.discovery.isSettled = true;
    const [caller, service] = [{ name: "me", peer: "" }, serviceKey("default", "orders")];
    await plane.access.rollouts.start(caller, service, { to: { version: "v2" } }, "");
    const client = new XdsTestClient(plane, { userAgent: "gRPC C-core linux Python" }).ask(
      "endpoints",
      service,
    );
    const listedAfter = (ms: number): string[] => {
      clock.advance(ms);
      return client.ack("endpoints").endpoints?.match(/10\.0\.0\.\d/g) ?? [];
    };
    listedAfter(100);
    listedAfter(100);
    await plane.access.rollouts.change(caller, service, action, "");
    expect(listedAfter(29_000)).toEqual(during);
    expect(listedAfter(2_000)).toEqual(after);
  },
);

test("a version with the weight 0 does not replace a draining instance", async () => {
  const backends = [{ subset: { version: "" } }, { subset: { version: "v2" }, weight: 0 }];
  const route = { kind: "Route", namespace: "default", name: "orders", etag: "", source: "" };
  const request = { isValidateOnly: false, requestId: "", changedBy: "ann", etag: "" };
  await plane.resources.apply([{ ...route, spec: JSON.stringify({ backends }) }], request);
  register(1);
  registerAs(2, { metadata: new Map([["version", "v2"]]) });
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  const drain = startDrain();
  await new Promise(setImmediate);
  client.ack("endpoints");
  clock.advance(20_000);
  await new Promise(setImmediate);
  expect([client.endpoints, drain.ends]).toEqual(["0 10.0.0.1:8080*100", []]);
  register(3);
  client.ack("endpoints");
  clock.advance(11_000);
  expect((await drain.result).outcome).toBe("safe");
});

test("a rule's last instance keeps serving in its drain, and delays no other drain", async () => {
  const rules = [{ name: "beta", backends: [{ subset: { version: "v2" } }] }];
  const route = { kind: "Route", namespace: "default", name: "orders", etag: "", source: "" };
  const request = { isValidateOnly: false, requestId: "", changedBy: "ann", etag: "" };
  await plane.resources.apply([{ ...route, spec: JSON.stringify({ rules }) }], request);
  register(1, 3);
  registerAs(2, { metadata: new Map([["version", "v2"]]), registrationId: "beta" as never });
  const names = ["default/orders~beta"];
  const client = new XdsTestClient(plane).ask("endpoints", ...names).ack("endpoints", "", names);
  const drainOf = (id: string) =>
    plane.replica.drain(aLeaseKey(id), 0, new AbortController().signal);
  for (const id of ["i2", "i1"]) await drainOf(id);
  client.ack("endpoints", "", names);
  clock.advance(11_000);
  expect(client.endpoints).toBe("0 10.0.0.2:8080*100");
  expect([(await drainOf("i1")).outcome, (await drainOf("i2")).outcome]).toEqual([
    "safe",
    "deadline",
  ]);
});

function startMaintenance(deadlineMs: number) {
  const request = { target: aLeaseKey("i1"), reason: "" };
  const { signal } = new AbortController();
  return plane.access.maintenance.start({ name: "me", peer: "" }, request, deadlineMs, signal);
}

test("a drained instance is a last resort until its maintenance starts, and again when that ends", async () => {
  register(1);
  const client = new XdsTestClient(plane, { userAgent: "envoy" }).ask(
    "endpoints",
    "default/orders",
  );
  const isListed = (): boolean | undefined => {
    client.ack("endpoints");
    clock.advance(100);
    return client.endpoints?.includes("10.0.0.1");
  };
  await plane.replica.drain(aLeaseKey("i1"), 0, new AbortController().signal);
  expect(isListed()).toBe(true);
  await startMaintenance(0);
  expect(isListed()).toBe(false);
  await plane.access.maintenance.end({ name: "me", peer: "" }, aLeaseKey("i1"));
  expect(isListed()).toBe(true);
});

test("the maintenance of an instance that is already drained waits for the callers again", async () => {
  register(1, 2);
  const proxy = anEnvoyXdsClient(plane);
  const drain = startDrain();
  await new Promise(setImmediate);
  proxy.ack("member");
  clock.advance(11_000);
  expect((await drain.result).outcome).toBe("safe");
  expect((await startMaintenance(0)).drain.outcome).toBe("deadline");
  clock.advance(11_000);
  expect((await startMaintenance(0)).drain.outcome).toBe("safe");
});

test("the first client after the start of a maintenance gets no instance for its sessions", async () => {
  register(1, 2);
  await withPolicy("adaptive?session=cookie:home&sessionDrain=30s");
  await startMaintenance(0);
  const client = new XdsTestClient(plane, { userAgent: "gRPC C-core linux Python" });
  expect(client.ask("endpoints", "default/orders").endpoints).toBe("0 10.0.0.2:8080*100");
});
