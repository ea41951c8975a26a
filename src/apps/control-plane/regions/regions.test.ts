import { describe, expect, it } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
  updateIn,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import { encodeExplainResponse } from "../../../api/grpc/explanation.ts";
import type { SavedAgentSnapshot } from "../../../client/last-known-good.ts";
import type { WatchSource } from "../../../client/watch-source.ts";
import { EndpointSet } from "../../../discovery/core/endpoint-set.ts";
import { ExplainResponse } from "../../../gen/weir/v1/discovery.ts";
import type { RegistrationId, ServiceKey } from "../../../shared/core/names.ts";
import { readRegionRecord } from "../../../shared/core/regions.ts";
import { resourceKey } from "../../../shared/core/resource.ts";
import { EMPTY_STATUS, sanitizeStatus } from "../../../shared/core/status-report.ts";
import { encodeEndpoint, endpointFromWire, endpointToWire } from "../../../shared/wire/endpoint.ts";
import type { RegionSpec } from "./core/region-spec.ts";

const ORDERS = "default/orders" as ServiceKey;
const IMPORT = "default/orders--us" as ServiceKey;
const SHARED = { export: ["orders"], failover: ["orders"], addresses: ["10.0.0.1:7400"] };
const MARKS = { "weir-tls": "mesh", "weir-regions": "1" };

/** One replica, whose link to the other region is in memory and silently drops messages during a partition. */
class TestRegion {
  plane;
  other!: TestRegion;
  isCut = false;
  saved: SavedAgentSnapshot | undefined;
  readonly name: string;
  readonly #clock: FakeClock;

  constructor(name: string, clock: FakeClock) {
    this.name = name;
    this.#clock = clock;
    this.plane = aControlPlane(clock, { replicaId: name });
  }

  start() {
    return this.plane.regions.start({
      link: {
        clusterIdOf: () => "id",
        onChange: () => () => undefined,
        watchSource: () => this.#source(),
        canServe: async (_region, _address, key) =>
          !this.isCut && this.other.plane.regions.canServe(this.name, key),
      },
      store: {
        open: () => ({
          load: () => this.saved,
          save: async (known) => {
            this.saved = { ...known, savedAtWallMs: 0 };
          },
        }),
        remove: () => {
          this.saved = undefined;
        },
      },
    });
  }

  write(kind: string, name: string, value: object | undefined) {
    const key = resourceKey(kind, `default/${name}` as ServiceKey);
    const change = { expected: "", changedBy: "", changeId: crypto.randomUUID() };
    return this.plane.resources.store.write({ ...change, key, spec: JSON.stringify(value) });
  }

  share(spec: RegionSpec | undefined) {
    return this.write("Region", this.other.name, spec);
  }

  add(id: string, { service = "orders", labels = {}, host = "10.0.0.7" } = {}) {
    const metadata = new Map(Object.entries({ ...MARKS, ...labels }));
    const address = { kind: "ip", value: host } as const;
    const registrationId = `r-${id}` as RegistrationId;
    this.plane.replica.register(
      aRegisterInput({ id, service, metadata, address, registrationId, leaseMs: 300_000 }),
    );
  }

  agent(capabilities = ["regions"], served: string[] = []) {
    const identity = "spiffe://weir/ns/default/svc/web";
    return new TestAgent(this.plane, `agent${capabilities}`, true, [], "", {
      capabilities,
      identity,
      served,
    });
  }

  imported(key = IMPORT) {
    return this.plane.regions.imports.published.find(key)?.endpoints() ?? [];
  }

  #source(): WatchSource {
    return {
      open: (_, hello, listener) => {
        const watches = this.other.plane.regions.watchesOf(this.name);
        let isBroken = false;
        const deliver = (task: () => void) => {
          isBroken ||= this.isCut;
          this.#clock.after(1, () => isBroken || task());
          return true;
        };
        const session = watches.open({ name: this.name, peer: "" }, hello, {
          send: (frame) => deliver(() => listener.update(updateIn(frame))),
          heartbeat: () => deliver(() => listener.heartbeat()),
          drain() {},
          end: () => session.closed(false),
        });
        deliver(() => listener.welcome({ ...watches, replicas: [] }));
        const ignore = () => undefined;
        return {
          subscribe: (all, named) =>
            deliver(() => (all ? session.subscribeAll() : session.subscribe(named))),
          ...{ unsubscribe: ignore, acknowledge: ignore, reportInFlight: ignore },
          ...{ reportTraffic: ignore, heartbeat: ignore, goodbye: ignore },
          close() {
            isBroken = true;
            session.closed(false);
          },
        };
      },
    };
  }
}

async function twoRegions(ofUs: RegionSpec = {}, ofEu: RegionSpec = {}) {
  const clock = new FakeClock();
  const [us, eu] = [new TestRegion("us", clock), new TestRegion("eu", clock)];
  [us.other, eu.other] = [eu, us];
  await us.share({ ...SHARED, ...ofUs });
  await eu.share({ ...SHARED, ...ofEu });
  us.add("u1");
  const [, stopEu] = [us.start(), eu.start()];
  const pass = async (ms = 100, each = () => {}) => {
    for (let done = 0; done < ms; done += 100) {
      clock.advance(100);
      each();
      await new Promise(setImmediate);
    }
  };
  await pass();
  return { clock, us, eu, pass, stopEu };
}

const ids = (endpoints: readonly { id: string }[] = []) => endpoints.map(({ id }) => id);

function acknowledgeAll({ session, frames }: TestAgent) {
  const ack = { rejected: [], digestMismatch: false, held: false };
  session.acknowledge(frames.map((frame) => ({ ...ack, nonce: { chunk: 0, ...updateIn(frame) } })));
}

describe("exports and imports", () => {
  it("shows an import only to agents that can fail over", async () => {
    const { us, eu, pass } = await twoRegions();
    const [capable, older, ofAll] = [eu.agent(), eu.agent([]), eu.agent(["status"])];
    for (const agent of [capable, older]) agent.watch("orders--us");
    ofAll.session.subscribeAll();
    us.add("u2");
    await pass();
    expect(ids(capable.updates.flatMap(({ upserts }) => upserts))).toEqual(["u1", "u2"]);
    expect(capable.updates.at(-1)?.settled).toBe(true);
    expect(older.updates).toMatchObject([{ kind: "absent", exists: false }]);
    expect(ofAll.updates.map(({ service }) => service)).toEqual(["orders"]);
  });

  it("tells the other region's agents that an instance is in maintenance", async () => {
    const { us, eu, pass } = await twoRegions();
    const agent = eu.agent().watch("orders--us");
    await us.write("Maintenance", "machine", {
      machine: "10.0.0.7",
      reason: "",
      startedBy: "ana",
      startedAt: new Date(0).toISOString(),
    });
    await pass();
    expect(agent.updates.flatMap(({ upserts }) => upserts).at(-1)).toMatchObject({
      state: "draining",
      isInMaintenance: true,
    });
  });

  it("shares neither unexported services, nor unsuitable instances, nor imports", async () => {
    const { us, eu, pass } = await twoRegions({}, { export: ["*"] });
    us.add("s1", { service: "secret" });
    us.add("old", { labels: { "weir-regions": "" } });
    us.add("local", { host: "127.0.0.1" });
    await pass();
    expect(eu.agent().watch("secret--us").updates).toMatchObject([
      { exists: false, settled: true },
    ]);
    expect(ids(eu.imported())).toEqual(["u1"]);
    expect(eu.plane.regions.status()[0]?.problems.join()).toContain("routable address");
    expect(us.plane.regions.status()).toMatchObject([
      {
        exported: [{ service: ORDERS, instanceCount: 2, unexportableCount: 1 }],
        imported: [],
      },
    ]);
  });

  it("forgets a deleted service, although both regions share everything", async () => {
    const all = { export: ["*"], failover: ["*"] };
    const { us, eu, pass } = await twoRegions(all, all);
    const { discovery } = us.plane;
    const cart = "default/cart" as ServiceKey;
    const exists = () => [us, eu].map(({ plane }) => plane.discovery.find(cart)?.exists === true);
    for (const isVirtual of [true, false]) {
      discovery.attach(cart, [], isVirtual);
      discovery.commit();
      await pass();
      expect(exists()).toEqual([isVirtual, isVirtual]);
    }
  });

  it("passes no malformed or oversized data on to agents", async () => {
    const { us, eu, pass } = await twoRegions();
    const { discovery } = us.plane;
    for (const valid of eu.imported().map(endpointToWire)) {
      const metadata = new Map([...valid.metadata, ["note", "x".repeat(5_000)]]);
      discovery.republish(ORDERS, endpointFromWire({ ...valid, id: "large", metadata }));
      const newest = endpointFromWire({ ...valid, contentVersion: [2n ** 64n - 1n] });
      expect(() => encodeEndpoint(newest)).not.toThrow();
    }
    discovery.serviceChanged({
      key: ORDERS,
      defaults: { protocol: "http1", policy: "x".repeat(5_000) },
    });
    discovery.commit();
    await pass();
    expect(ids(eu.imported())).toEqual(["u1"]);
    expect(eu.plane.regions.imports.published.find(IMPORT)?.defaults?.policy).toBe("");
    expect(eu.plane.regions.status()[0]?.problems.join()).toContain("metadata is invalid");
  });

  it("reports an Access that names an import", async () => {
    const { eu } = await twoRegions();
    await eu.write("Access", "orders--us", { allow: [] });
    expect(eu.plane.regions.status()[0]?.problems.join()).toContain("apply it in that region");
  });

  it("delivers a local resource to an import's agents, and waits for them", async () => {
    const { eu } = await twoRegions();
    const agent = eu.agent().watch("orders--us");
    acknowledgeAll(agent);
    const { revision } = await eu.write("Policy", "orders--us", { balancing: "random" });
    const name = { kind: "Policy", namespace: "default", name: "orders--us" };
    const now = { deadlineMs: 0, signal: new AbortController().signal };
    const wait = () => eu.plane.access.resources.wait({ name: "", peer: "" }, name, revision, now);
    expect(agent.defaults.at(-1)?.policy).toBe("random");
    expect(await wait()).toMatchObject({ outcome: "deadline", agentCount: 1 });
    acknowledgeAll(agent);
    expect(await wait()).toMatchObject({ outcome: "safe" });
  });

  it("reports a misspelled export", async () => {
    const { us } = await twoRegions({ export: ["orders", "ordres", "shop/*"], failover: [] });
    expect(us.plane.regions.status()[0]?.problems).toEqual([
      expect.stringContaining("default/ordres is not exported"),
    ]);
  });

  it("withdraws an export, and offers it again", async () => {
    const { us, eu, pass } = await twoRegions();
    const agent = eu.agent().watch("orders--us");
    await us.share({ ...SHARED, export: [] });
    await pass();
    expect(agent.updates.at(-1)).toMatchObject({ exists: false, settled: true });
    await us.share(SHARED);
    await pass();
    expect(ids(agent.updates.at(-1)?.upserts)).toEqual(["u1"]);
  });

  it("follows the deletion and the return of a Region in open subscriptions", async () => {
    const { eu, pass } = await twoRegions();
    const agent = eu.agent().watch("orders--us");
    await eu.share(undefined);
    await pass();
    expect(agent.updates.at(-1)).toMatchObject({ exists: false, settled: true });
    expect([eu.saved, eu.plane.discovery.find(ORDERS)]).toEqual([undefined, undefined]);
    await eu.share(SHARED);
    await pass();
    expect(ids(agent.updates.at(-1)?.upserts)).toEqual(["u1"]);
  });

  it("leaves its name to a local service, and reports the conflict", async () => {
    const { eu, pass } = await twoRegions();
    const agent = eu.agent().watch("orders--us");
    eu.add("e1", { service: "orders--us" });
    await pass();
    expect(agent.updates.at(-1)).toMatchObject({ kind: "snapshot", upserts: [{ id: "e1" }] });
    expect(eu.plane.regions.status()[0]?.problems.join()).toContain("hides the import");
  });

  it("can be explained, but neither changed nor hidden by a new registration", async () => {
    const { registry } = (await twoRegions()).eu.plane.access;
    const caller = { name: "ann", peer: "" };
    const lease = { ...aLeaseKey("u1"), service: IMPORT };
    const changes = [
      async () => registry.register(caller, () => aRegisterInput({ service: "orders--us" })),
      () => registry.drain(caller, lease, 0, new AbortController().signal),
      () => registry.undrain(caller, lease),
      () => registry.evict(caller, lease),
      () => registry.deregister(caller, lease),
    ];
    for (const change of changes) await expect(change()).rejects.toThrow("read-only import");
    const explain = async (key: ServiceKey) =>
      ExplainResponse.decode(
        await encodeExplainResponse(registry.resolveCallable(caller, key), "", registry),
      );
    expect((await explain(IMPORT)).endpoints).toMatchObject([{ endpoint: { id: "u1" } }]);
    expect((await explain(ORDERS)).failoverTargets).toEqual([IMPORT]);
    expect(() => registry.resolve(caller, IMPORT)).toThrow("no instance is registered");
  });

  it("survives a Region that omits the addresses, but not an empty list", async () => {
    const { eu, pass } = await twoRegions();
    const { resources } = eu.plane;
    const request = { isValidateOnly: false, requestId: "", changedBy: "", etag: "" };
    const name = { kind: "Region", namespace: "default", name: "us", etag: "", source: "" };
    const apply = async (spec: RegionSpec) => {
      await resources.apply([{ ...name, spec: JSON.stringify(spec) }], request);
      await pass();
      return ids(eu.imported());
    };
    expect(await apply({ failover: ["*"] })).toEqual(["u1"]);
    expect(await apply({ addresses: [] })).toEqual([]);
    const { key, revision } = await eu.share({});
    await apply(SHARED);
    const restored = await resources.rollback(key, revision, request);
    expect(restored.revision.spec).toBe(JSON.stringify({ addresses: SHARED.addresses }));
  });

  it("expresses the exporter's split in the weights", async () => {
    const { us, eu, pass } = await twoRegions();
    us.add("v1", { labels: { version: "1" } });
    us.add("v2", { labels: { version: "2" } });
    const backends = [
      { subset: { version: "1" }, weight: 80 },
      { subset: { version: "2" }, weight: 20 },
    ];
    await us.write("Route", "orders", { backends });
    await pass();
    expect(eu.imported().map(({ weight }) => weight)).toEqual([0, 10_000, 2_500]);
  });

  it("gives a service without local instances its wildcard target", async () => {
    const { eu } = await twoRegions({}, { failover: ["*"] });
    expect(readRegionRecord(eu.plane.discovery.find(ORDERS)?.resources, "Failover")).toEqual({
      targets: [{ service: IMPORT, skipsTcp: true }],
    });
  });

  it("keeps imports unsettled through a partition and a restart, and catches up in 10 s", async () => {
    const { clock, us, eu, pass, stopEu } = await twoRegions();
    eu.isCut = true;
    await stopEu();
    eu.plane = aControlPlane(clock, { resourceStore: eu.plane.resources.store });
    eu.start();
    us.add("u2");
    await pass(100_000);
    const agent = eu.agent().watch("orders--us");
    expect(agent.updates).toMatchObject([{ upserts: [{ id: "u1" }], settled: false }]);
    eu.isCut = false;
    await pass(10_000);
    expect(agent.updates.at(-1)).toMatchObject({ digest: { count: 2 }, settled: true });
  });
});

describe("an instance that has left while its region was unreachable", () => {
  /** The exporter restarts, so the importer learns of the removal only from a snapshot. */
  async function afterReconnection() {
    const { clock, us, eu, pass } = await twoRegions();
    const agent = eu.agent().watch("orders--us");
    eu.isCut = true;
    await pass(3_000);
    const outdated = eu.saved;
    us.plane = aControlPlane(clock, { resourceStore: us.plane.resources.store });
    us.add("u2");
    eu.isCut = false;
    while (ids(eu.imported()).includes("u1")) await pass();
    await pass();
    return { clock, eu, agent, outdated };
  }

  it("does not return to an agent from a replica's outdated file", async () => {
    const { clock, eu, agent, outdated } = await afterReconnection();
    Object.assign(eu, { isCut: true, saved: outdated });
    eu.plane = aControlPlane(clock, { resourceStore: eu.plane.resources.store });
    eu.start();
    expect(ids(eu.imported())).toEqual(["u1"]);
    const set = new EndpointSet();
    for (const update of agent.updates) set.apply(update, 1);
    for (const update of eu.agent().watch("orders--us").updates) set.apply(update, 2);
    expect(ids(set.endpoints())).toEqual(["u2"]);
  });

  it("leaves the replica's file without the usual delay", async () => {
    const { eu } = await afterReconnection();
    expect(ids(eu.saved?.services[0]?.endpoints)).toEqual(["u2"]);
  });
});

describe("the drain of a last instance", () => {
  /** Starts a drain whose only caller is idle and acknowledges every update. */
  function drain(region: TestRegion, id: string, agent = region.agent()) {
    agent.watch().watch(`orders--${region.other.name}`);
    const answer = () => {
      agent.inFlight(id, `r-${id}`, 0);
      acknowledgeAll(agent);
    };
    const { signal } = new AbortController();
    return { answer, result: region.plane.replica.drain(aLeaseKey(id), 2_000, signal) };
  }

  it.each([
    ["is safe if the other region stands in", {}, ""],
    ["waits during a partition", { isCut: true }, "no other instance"],
    ["waits for an older agent", { capabilities: [] }, "of this release"],
    ["waits for a caller that is not allowed", { callers: ["cart"] }, "include default/web"],
  ] as [string, { isCut?: true; capabilities?: []; callers?: string[] }, string][])(
    "%s",
    async (_, { isCut = false, capabilities, callers }, why) => {
      const { eu, pass } = await twoRegions({ callers });
      eu.add("e1");
      eu.isCut = isCut;
      const { answer, result } = drain(eu, "e1", eu.agent(capabilities));
      await pass(2_500, answer);
      const { outcome, pending } = await result;
      expect(outcome).toBe(why === "" ? "safe" : "deadline");
      expect(pending.map(({ detail }) => detail).join()).toContain(why);
    },
  );

  it.each([
    ["has not called yet", { isCaller: false }, 0, {}],
    ["has many active failovers", {}, 100, { isUnreachable: false, isActive: true }],
    ["has too many obstacles to report", {}, 100, {}],
  ])("waits for an agent that cannot reach the target and %s", async (_, own, length, other) => {
    const { eu, pass } = await twoRegions();
    eu.add("e1");
    const flags = { isActive: false, isUnreachable: true, isForbidden: false, isCaller: true };
    const entry = { ...flags, service: ORDERS, target: IMPORT, reason: "no route" };
    const others = Array.from({ length }, (_, i) => ({ ...entry, ...other, target: `t${i}` }));
    const status = sanitizeStatus({
      ...EMPTY_STATUS,
      failovers: [...others, { ...entry, ...own }],
    });
    eu.plane.statusReports.open("agentregions", "").report({ ...status, sequence: 1 });
    const { answer, result } = drain(eu, "e1");
    await pass(2_500, answer);
    expect((await result).pending.map(({ detail }) => detail).join()).toContain("cannot fail over");
  });

  it.each([
    [false, "safe"],
    [true, "deadline"],
  ])(
    "with an agent for several services whose isCaller is %s, ends as %s",
    async (isCaller, outcome) => {
      const { eu, pass } = await twoRegions({ callers: ["cart"] });
      eu.add("e1");
      const flags = { isActive: false, isUnreachable: false, isForbidden: true, isCaller };
      const failovers = [{ ...flags, service: ORDERS, target: IMPORT, reason: "not in callers" }];
      eu.plane.statusReports
        .open("agentregions", "")
        .report({ ...EMPTY_STATUS, failovers, sequence: 1 });
      const { answer, result } = drain(eu, "e1", eu.agent(undefined, ["default/web", ORDERS]));
      await pass(2_500, answer);
      expect((await result).outcome).toBe(outcome);
    },
  );

  it("follows the other region's access rules, even for an agent that reports nothing", async () => {
    const { us, eu, pass } = await twoRegions();
    eu.add("e1");
    const agent = eu.agent();
    for (const [caller, outcome] of [
      ["shop", "deadline"],
      ["web", "safe"],
    ]) {
      await us.write("Access", "orders", { allow: [{ callers: [caller] }] });
      await pass();
      const { answer, result } = drain(eu, "e1", agent);
      await pass(2_500, answer);
      expect((await result).outcome).toBe(outcome);
    }
    expect(readRegionRecord(eu.saved?.services[0]?.resources, "Export")?.access).toEqual([
      { callers: ["web"] },
    ]);
  });

  it("leaves its ports in the record, for agents that start later", async () => {
    const { eu, pass } = await twoRegions();
    eu.add("e1");
    await pass();
    const view = eu.plane.discovery.find(ORDERS);
    const { ports } = view?.endpoints()[0] ?? expect.unreachable();
    eu.plane.replica.deregister(aLeaseKey("e1"));
    await pass();
    expect(readRegionRecord(view?.resources, "Failover")?.ports).toEqual(ports);
  });

  it("is not safe in both regions at once", async () => {
    const { us, eu, pass } = await twoRegions();
    eu.add("e1");
    await pass();
    const drains = [drain(us, "u1"), drain(eu, "e1")];
    await pass(2_500, () => {
      for (const { answer } of drains) answer();
    });
    for (const { result } of drains) expect((await result).outcome).toBe("deadline");
    expect(eu.plane.regions.status()[0]?.problems).toEqual([
      expect.stringContaining("default/orders cannot fail over, because all its instances"),
    ]);
  });
});
