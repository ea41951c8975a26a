import { beforeEach, describe, expect, test, vi } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  emptyServerHost,
  TestAgent,
} from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import { ReaderPlaces } from "../discovery/core/reader-places.ts";
import { withMachineTag } from "../shared/core/machine-tag.ts";
import { withMeshTlsMark } from "../shared/core/mesh-tls.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type { ClusterTrust } from "../shared/core/trust.ts";
import type { DrainResult } from "./core/drain-result.ts";

let clock: FakeClock;
let plane: ControlPlane;
const patience = new AbortController().signal;

/** Lets promises run without advancing the clock. */
const settlePromises = async (): Promise<void> => {
  for (let i = 0; i < 10; i++) await Promise.resolve();
};

/** Starts a drain of instance `a`. The returned object's `answer` is set when the drain finishes. */
async function drain(deadlineMs = 10_000): Promise<{ answer: DrainResult | undefined }> {
  const box: { answer: DrainResult | undefined } = { answer: undefined };
  void plane.replica.drain(aLeaseKey("a"), deadlineMs, patience).then((answer) => {
    box.answer = answer;
  });
  await settlePromises();
  return box;
}

const reasons = (answer: DrainResult | undefined): string[] | undefined =>
  answer?.pending.map(({ agentId, kind }) => `${agentId} ${kind}`);

beforeEach(() => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
  clock.advance(10);
  plane.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
  plane.replica.register(aRegisterInput({ id: "b", registrationId: "rb" as never }));
});

function route(service: string, ...backends: object[]): void {
  const resource = { kind: "Route", spec: JSON.stringify({ rules: [{ backends }] }), revision: 1 };
  plane.discovery.attach(`default/${service}` as ServiceKey, [resource], true);
  plane.discovery.commit();
}

function register(id: string, more: Parameters<typeof aRegisterInput>[0] = {}): void {
  plane.replica.register(aRegisterInput({ id, registrationId: `r${id}` as never, ...more }));
  plane.discovery.commit();
}

/** Lets an idle agent acknowledge these services, and returns what still blocks the drain of `a`. */
async function blockersAfterAck(
  agent: TestAgent,
  services = ["orders"],
): Promise<string[] | undefined> {
  await drain(0);
  clock.advance(10);
  for (const { namespace, service, version, chunk } of agent.updates) {
    const nonce = { type: "endpoints" as const, namespace, service, version, chunk };
    if (services.includes(service))
      agent.session.acknowledge([{ nonce, rejected: [], digestMismatch: false, held: false }]);
  }
  agent.inFlight("a", "ra", 0);
  return reasons((await drain(0)).answer);
}

const LAST = ["cp last-endpoint"];

describe("the drain of a subset's last instance", () => {
  const subset = { tenant: "a" };
  const metadata = new Map([["tenant", "a"]]);
  const spare = { service: "spare", fallback: true };
  const both = ["orders", "spare"];
  beforeEach(() => register("a", { metadata }));

  test.each([spare, { service: "spare" }])(
    "ends once agents know an instance of the rule's other service %j",
    async (other) => {
      route("orders", { subset }, other);
      const agent = new TestAgent(plane, "agent").watch().watch("spare");
      expect(await blockersAfterAck(agent, both)).toEqual(LAST);
      register("s", { service: "spare" });
      expect(await blockersAfterAck(agent)).toEqual(LAST);
      agent.ack();
      // The agent may have used the instance since its last report.
      expect(reasons((await drain(0)).answer)).toEqual(["agent not-acknowledged"]);
      expect(await blockersAfterAck(agent, both)).toEqual([]);
    },
  );

  test("waits for a replacement in a subset that another service's Route selects", async () => {
    route("gateway", { service: "orders", subset });
    const agent = new TestAgent(plane, "agent").watch();
    expect(await blockersAfterAck(agent)).toEqual(LAST);
    register("c", { metadata });
    expect(await blockersAfterAck(agent)).toEqual([]);
  });

  test.each([spare, { service: "orders", subset: { tenant: "c" }, fallback: true }])(
    "ends once the fallback %j of the other service's Route has an instance",
    async (fallback) => {
      route("gateway", { service: "orders", subset }, fallback);
      const agent = new TestAgent(plane, "agent").watch().watch("spare");
      expect(await blockersAfterAck(agent, both)).toEqual(LAST);
      register("c", { service: fallback.service, metadata: new Map([["tenant", "c"]]) });
      await blockersAfterAck(agent, both);
      expect(await blockersAfterAck(agent, both)).toEqual([]);
    },
  );

  test("reads the Routes again only after a resource has changed", async () => {
    route("gateway", { service: "orders", subset });
    const agent = new TestAgent(plane, "agent").watch();
    expect(await blockersAfterAck(agent)).toEqual(LAST);
    const scans = vi.spyOn(plane.discovery, "views");
    register("c");
    expect(await blockersAfterAck(agent)).toEqual(LAST);
    expect(scans).not.toHaveBeenCalled();
    plane.discovery.attach("default/gateway" as ServiceKey, []);
    plane.discovery.commit();
    expect(await blockersAfterAck(agent)).toEqual([]);
  });

  test("waits if the fallback's own Route selects none of its instances", async () => {
    route("orders", { subset }, spare);
    route("spare", { subset });
    register("s", { service: "spare" });
    const agent = new TestAgent(plane, "agent").watch().watch("spare");
    expect(await blockersAfterAck(agent, both)).toEqual(LAST);
  });

  test("waits if requests can arrive after two forwards, because those use no other service", async () => {
    route("orders", { subset }, spare);
    route("api", { service: "orders" });
    register("s", { service: "spare" });
    const agent = new TestAgent(plane, "agent").watch().watch("spare");
    expect(await blockersAfterAck(agent, both)).toEqual([]);
    route("gateway", { service: "api" });
    expect(await blockersAfterAck(agent, both)).toEqual(LAST);
  });
});

describe("a replacement with a loopback address", () => {
  const machine = { machine: "aa", has: () => false };
  const [here, elsewhere] = ["127.0.0.1:4000", "192.0.2.3:4000"];
  const on = (tag: string) => ({ registrationId: withMachineTag("r", tag) as never });
  const agentAt = (peer: string): TestAgent =>
    new TestAgent(plane, "agent", true, [], "", {
      place: new ReaderPlaces(machine).of(peer),
    }).watch();
  beforeEach(() => {
    plane = aControlPlane(clock, { host: { ...emptyServerHost, machine } });
    clock.advance(10);
    register("b", on("aa"));
  });

  test.each([
    [here, []],
    [elsewhere, LAST],
  ])("counts only for an agent on its machine (%s)", async (peer, blockers) => {
    register("a", { address: { kind: "ip", value: "192.0.2.2" } });
    const agent = agentAt(peer);
    expect(await blockersAfterAck(agent)).toEqual(blockers);
    register("c", { address: { kind: "ip", value: "192.0.2.4" } });
    expect(await blockersAfterAck(agent)).toEqual([]);
  });

  test("replaces a loopback address of the same machine for every agent", async () => {
    register("a", on("cc"));
    const agent = agentAt(elsewhere);
    await drain(0);
    agent.ack();
    agent.inFlight("a", on("cc").registrationId, 0);
    expect(reasons((await drain(0)).answer)).toEqual(LAST);
    register("c", on("cc"));
    agent.ack();
    expect((await drain(0)).answer?.outcome).toBe("safe");
  });

  test.each([
    [here, "safe"],
    [elsewhere, "deadline"],
  ])("counts only for a DNS client on its machine (%s)", async (peer, outcome) => {
    register("a", { address: { kind: "ip", value: "192.0.2.2" } });
    await drain(0);
    clock.advance(10);
    plane.access.registry.reading(
      { kind: "dns", caller: { name: "anonymous", peer } },
      "default/orders",
    )();
    expect((await drain(0)).answer?.outcome).toBe(outcome);
    clock.advance(10_000);
    expect((await drain(0)).answer?.outcome).toBe("safe");
  });

  test.each([
    [here, "safe"],
    [elsewhere, "deadline"],
  ])(
    "counts only for a reader of the whole namespace on its machine (%s)",
    async (peer, outcome) => {
      const lasting = { leaseMs: 300_000 };
      register("a", { ...lasting, address: { kind: "ip", value: "192.0.2.2" } });
      register("b", { ...lasting, ...on("aa") });
      const reader = { kind: "eureka", caller: { name: "anonymous", peer } } as const;
      const read = (): void => plane.access.registry.reading(reader, "default")();
      read();
      await drain(0);
      clock.advance(80_000);
      read();
      expect((await drain(0)).answer?.outcome).toBe(outcome);
      register("c", { address: { kind: "ip", value: "192.0.2.4" } });
      expect((await drain(0)).answer?.outcome).toBe("safe");
    },
  );
});

describe("a drain", () => {
  test("a drain is safe immediately when no agent watches the service", async () => {
    expect((await drain()).answer).toMatchObject({ outcome: "safe", agentCount: 0 });
  });

  test("a drain stays safe when only the service's defaults change", async () => {
    const agent = new TestAgent(plane, "agent").watch();
    await drain(0);
    agent.ack();
    agent.inFlight("a", "ra", 0);
    plane.discovery.setPolicyOverrides("default/orders" as ServiceKey, { balancing: "random" });
    plane.discovery.commit();
    agent.ack();
    expect((await drain(0)).answer).toMatchObject({ outcome: "safe", pending: [] });
  });

  test("a drain waits until every agent has acknowledged it and is idle", async () => {
    const agents = ["x", "y"].map((id) => new TestAgent(plane, id).watch());
    const box = await drain();
    for (const agent of agents) expect(agent.updateLines.at(-1)).toContain("+a:draining");
    agents[0]?.ack();
    agents[0]?.inFlight("a", "ra", 0);
    agents[1]?.inFlight("a", "ra", 3);
    agents[1]?.ack();
    await settlePromises();
    expect(box.answer).toBeUndefined();
    agents[1]?.inFlight("a", "ra", 0);
    await settlePromises();
    expect(box.answer).toMatchObject({ outcome: "safe", pending: [], agentCount: 2 });
  });

  test("a report about the same process in another service does not end a drain", async () => {
    plane.replica.register(
      aRegisterInput({ service: "carts", id: "a", registrationId: "ra" as never }),
    );
    clock.advance(1_000);
    const agent = new TestAgent(plane, "agent").watch("carts").watch();
    await drain(0);
    agent.ack();
    agent.inFlight("a", "ra", 1);
    const idle = { namespace: "default", instanceId: "a", registrationId: "ra", count: 0 };
    agent.session.reportInFlight([{ ...idle, service: "carts" }]);
    expect(reasons((await drain(0)).answer)).toEqual(["agent in-flight"]);
    agent.session.reportInFlight([{ ...idle, service: "orders" }]);
    expect((await drain(0)).answer?.outcome).toBe("safe");
  });

  test.each(["a", ""])(
    "a report about another instance of the process does not end a drain that the instance id %j blocks",
    async (id) => {
      const agent = new TestAgent(plane, "agent").watch();
      await drain(0);
      agent.ack();
      agent.inFlight(id, "ra", 1);
      agent.inFlight("a2", "ra", 0);
      expect(reasons((await drain(0)).answer)).toEqual(["agent in-flight"]);
      agent.inFlight(id, "ra", 0);
      expect((await drain(0)).answer?.outcome).toBe("safe");
    },
  );

  test("a drain waits for an agent that received the update but still uses its previous endpoints", async () => {
    const agent = new TestAgent(plane, "agent").watch();
    const box = await drain();
    agent.inFlight("a", "ra", 0);
    agent.ack({ held: true });
    await settlePromises();
    expect(box.answer).toBeUndefined();
    agent.ack();
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test("a drain that reaches its deadline lists the blocking agents and their reasons", async () => {
    const agents = ["deaf", "silent", "busy"].map((id) => new TestAgent(plane, id).watch());
    const box = await drain(1_000);
    agents[1]?.ack();
    agents[2]?.ack();
    agents[2]?.inFlight("a", "ra", 2);
    clock.advance(1_001);
    await settlePromises();
    expect(box.answer?.outcome).toBe("deadline");
    expect(reasons(box.answer)).toEqual([
      "deaf not-acknowledged",
      "silent in-flight",
      "busy in-flight",
    ]);
  });

  test("a drain ignores the acknowledgement of an older version", async () => {
    const agent = new TestAgent(plane, "agent").watch();
    agent.ack();
    const box = await drain();
    agent.inFlight("a", "ra", 0);
    expect(reasons((await drain(0)).answer)).toEqual(["agent not-acknowledged"]);
    agent.ack();
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test("a drain does not wait for observers", async () => {
    new TestAgent(plane, "watch-command", false).watch();
    expect((await drain()).answer?.outcome).toBe("safe");
  });

  test("a drain waits for a disconnected agent, and is safe once the agent reconnects and is idle", async () => {
    const agent = new TestAgent(plane, "agent").watch();
    agent.session.closed(false);
    const box = await drain(60_000);
    expect(reasons((await drain(0)).answer)).toEqual(["agent disconnected"]);
    const back = new TestAgent(plane, "agent").watch();
    back.ack();
    back.inFlight("a", "ra", 0);
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test.each([
    [false, 30_000, [expect.stringContaining("1 caller lost the connection")]],
    [false, 600_000, []],
    [true, 30_000, []],
  ])(
    "SAFE mentions a lost agent for ten minutes, unless it has exited (exited: %s, after %d ms)",
    async (hasExited, afterMs, notes) => {
      new TestAgent(plane, "agent").watch().session.closed(false);
      if (hasExited) new TestAgent(plane, "agent").watch().session.closed(true);
      clock.advance(afterMs);
      plane.replica.register(aRegisterInput({ id: "a", registrationId: "ra2" as never }));
      const { answer } = await drain(0);
      expect(answer?.outcome).toBe("safe");
      expect(answer?.pending.map(({ detail }) => detail)).toEqual(notes);
    },
  );

  test("SAFE repeats what an idle agent could not verify", async () => {
    const agent = new TestAgent(plane, "agent").watch();
    await drain(0);
    agent.ack();
    const instance = {
      namespace: "default",
      service: "orders",
      instanceId: "a",
      registrationId: "ra",
    };
    agent.session.reportInFlight([{ ...instance, count: 0, reason: "reloaded" }]);
    expect((await drain(0)).answer).toMatchObject({
      outcome: "safe",
      pending: [{ agentId: "agent", kind: "assumed-idle", detail: "reloaded" }],
    });
  });

  test("a drain waits for an agent whose first update is delayed until the replica catches up", async () => {
    plane = aControlPlane(clock, { whenCaughtUp: () => new Promise(() => undefined) });
    plane.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
    plane.replica.register(aRegisterInput({ id: "b", registrationId: "rb" as never }));
    clock.advance(10);
    const seen = [{ replicaId: "elsewhere", epoch: 5, sequence: 9 }];
    const agent = new TestAgent(plane, "agent", true, seen).watch();
    expect((await drain(0)).answer).toMatchObject({ outcome: "deadline", agentCount: 1 });
    expect(reasons((await drain(0)).answer)).toEqual(["agent not-acknowledged"]);
    agent.session.closed(false);
    expect(reasons((await drain(0)).answer)).toEqual(["agent disconnected"]);
  });

  test("a drain waits 30 s for an agent whose stream broke, but not for one that closed its stream cleanly", async () => {
    new TestAgent(plane, "polite").watch().session.closed(true);
    new TestAgent(plane, "lost").watch().session.closed(false);
    const box = await drain(60_000);
    clock.advance(29_000);
    await settlePromises();
    expect(box.answer).toBeUndefined();
    clock.advance(1_500);
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test("a drain is not safe until agents have another endpoint for the service", async () => {
    await plane.replica.deregister(aLeaseKey("b"));
    const agent = new TestAgent(plane, "agent").watch();
    const box = await drain();
    agent.ack();
    agent.inFlight("a", "ra", 0);
    expect(reasons((await drain(0)).answer)).toEqual(["cp last-endpoint"]);
    plane.replica.register(aRegisterInput({ id: "c", registrationId: "rc" as never }));
    clock.advance(300);
    await settlePromises();
    // The agent has not acknowledged the new instance, so it still has no other endpoint.
    expect(box.answer).toBeUndefined();
    agent.ack();
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test("in strict mode, a plaintext instance does not replace an instance with mutual TLS", async () => {
    let trust: ClusterTrust | undefined;
    plane = aControlPlane(clock, { trust: () => trust });
    clock.advance(10);
    const metadata = withMeshTlsMark(new Map());
    plane.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never, metadata }));
    plane.replica.register(aRegisterInput({ id: "b", registrationId: "rb" as never }));
    const agent = new TestAgent(plane, "agent").watch();
    await drain(0);
    agent.ack();
    agent.inFlight("a", "ra", 0);
    trust = { mode: "strict", trustDomain: "weir" } as ClusterTrust;
    expect(reasons((await drain(0)).answer)).toEqual(["cp last-endpoint"]);
    trust = { ...trust, mode: "permissive" };
    expect((await drain(0)).answer?.outcome).toBe("safe");
  });

  test("if the instance is evicted during a drain, the drain waits only for agents with requests in flight", async () => {
    const [idle, busy] = ["idle", "busy"].map((id) => new TestAgent(plane, id).watch());
    const box = await drain();
    await plane.replica.evict(aLeaseKey("a"));
    busy?.inFlight("a", "ra", 1);
    for (const agent of [idle, busy]) agent?.ack();
    await settlePromises();
    expect(box.answer).toBeUndefined();
    busy?.inFlight("a", "ra", 0);
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test("a drain ignores agents' reports from an earlier drain", async () => {
    const agent = new TestAgent(plane, "agent").watch();
    await drain(0);
    agent.inFlight("a", "ra", 0);
    await plane.replica.undrain(aLeaseKey("a"));
    clock.advance(10);
    const again = await drain(0);
    agent.ack();
    expect(reasons((await drain(0)).answer)).toEqual(["agent in-flight"]);
    expect(again.answer?.outcome).toBe("deadline");
  });

  test("a drain is not safe before the replica has settled", async () => {
    clock = new FakeClock();
    plane = aControlPlane(clock, { settleAfterMs: 30_000 });
    plane.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
    // A replacement may be about to register again.
    expect(reasons((await drain(0)).answer)).toEqual(["cp not-settled"]);
    clock.advance(5_000);
    // Callers that connect later would keep using the last endpoint, so its agent need not wait for them.
    expect(reasons((await drain(0)).answer)).toEqual(["cp last-endpoint", "cp not-settled"]);
    const box = await drain(60_000);
    clock.advance(9_000);
    void plane.replica.renew([aLeaseKey("a")]);
    clock.advance(14_000);
    void plane.replica.renew([aLeaseKey("a")]);
    clock.advance(3_000);
    await settlePromises();
    expect(box.answer?.outcome).toBe("safe");
  });

  test("before the replica has settled, an instance that has a replacement is not the last endpoint", async () => {
    clock = new FakeClock();
    plane = aControlPlane(clock, { settleAfterMs: 30_000 });
    plane.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
    plane.replica.register(aRegisterInput({ id: "b", registrationId: "rb" as never }));
    clock.advance(5_000);
    expect(reasons((await drain(0)).answer)).toEqual(["cp not-settled"]);
  });

  test("a drain of an unknown instance or a superseded registration is rejected", async () => {
    await expect(plane.replica.drain(aLeaseKey("zzz"), 0, patience)).rejects.toMatchObject({
      code: "INSTANCE_NOT_FOUND",
    });
    await expect(plane.replica.drain(aLeaseKey("a", "other"), 0, patience)).rejects.toMatchObject({
      code: "SUPERSEDED",
    });
  });
});
