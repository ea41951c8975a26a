import { beforeEach, expect, test } from "vitest";
import { TestConsul } from "../../../../../test/support/control-plane/consul-listener.ts";
import { aControlPlane } from "../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import type { JournalEntry, RegistryStore } from "../../../../registry/store/registry-store.ts";

const REGISTER = "/v1/agent/service/register";

let journal: JournalEntry[];
let file: Uint8Array | undefined;

beforeEach(() => {
  journal = [];
  file = undefined;
});

/** Starts a replica from the stored state. The previous run's clock stops, which simulates a crash. */
function aRun(replicaId = "cp") {
  const clock = new FakeClock();
  const store: RegistryStore = {
    load: () => ({ header: undefined, records: [], journal: [...journal], problems: [] }),
    async appendJournal(entry) {
      await new Promise(setImmediate);
      journal.push(entry);
    },
    async writeSnapshot() {},
    async close() {},
  };
  const consul = new TestConsul(aControlPlane(clock, { store, replicaId }), clock, {
    load: () => file,
    async save(body) {
      file = body;
    },
  });
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await new Promise(setImmediate);
      clock.advance(1_000);
    }
  };
  const agent = async (list: string) => (await consul.get(`/v1/agent/${list}`)).body;
  return { consul, pass, agent };
}

test("acknowledged registrations survive a crash, even if the replica restarts with a new id", async () => {
  const { consul } = aRun();
  const ids = Array.from({ length: 20 }, (_, at) => `web-${at}`);
  await Promise.all(ids.map((ID) => consul.put(REGISTER, { ID, Name: "web", Port: 80 })));
  expect(journal).toHaveLength(20);
  expect(file).toBeUndefined();
  await consul.put("/v1/agent/check/register", { ServiceID: "web-0", Name: "beat", TTL: "9s" });
  const next = aRun("other");
  await next.pass(5);
  expect(Object.keys(await next.agent("services")).sort()).toEqual(ids.sort());
  expect(await next.agent("checks")).toHaveProperty("beat");
});

test("a service that died during a replica restart turns critical after the usual number of failures, without a startup grace period", async () => {
  const first = aRun();
  const Check = {
    TCP: "127.0.0.1:80",
    Interval: "4s",
    FailuresBeforeCritical: 3,
    Status: "passing",
  };
  await first.consul.put(REGISTER, { Name: "web", Port: 80, Check });
  await first.pass(3);
  const next = aRun();
  next.consul.result = { ok: false, detail: "refused", isRefused: true };
  await next.pass(8);
  expect(await next.agent("checks")).toMatchObject({ "service:web": { Status: "passing" } });
  await next.pass(4);
  expect(await next.agent("checks")).toMatchObject({ "service:web": { Status: "critical" } });
});

test("an acknowledged deregistration survives a crash", async () => {
  const { consul } = aRun();
  await consul.put(REGISTER, { Name: "web", Port: 80 });
  await consul.put("/v1/agent/service/deregister/web");
  const next = aRun();
  await next.pass(5);
  expect(await next.agent("services")).toEqual({});
});

test("a check keeps its initial status after fewer failures than `FailuresBeforeCritical`", async () => {
  const { consul, pass, agent } = aRun();
  consul.result = { ok: false, detail: "refused", isRefused: true };
  const Check = {
    TCP: "127.0.0.1:80",
    Interval: "4s",
    FailuresBeforeCritical: 3,
    Status: "warning",
  };
  await consul.put(REGISTER, { Name: "web", Port: 80, Check });
  await pass(1);
  expect(await agent("checks")).toMatchObject({ "service:web": { Status: "warning" } });
  consul.result = { ok: true, detail: "connected" };
  await pass(6);
  expect(await agent("checks")).toMatchObject({
    "service:web": { Status: "passing", Output: "connected" },
  });
});

test("the file of an earlier release is imported once, so that a deregistered service stays away", async () => {
  const definition = {
    id: "a",
    name: "web",
    tags: [],
    meta: {},
    address: { kind: "ip", value: "127.0.0.1" },
    port: 80,
    weight: 100,
    region: "",
    zone: "",
    checks: [],
  };
  const saved = {
    definition,
    caller: "anonymous",
    registrationId: "",
    results: [],
    drainReason: "",
  };
  file = new TextEncoder().encode(JSON.stringify([saved]));
  const first = aRun();
  await first.pass(7);
  expect(await first.agent("services")).toHaveProperty("a");
  await first.consul.put("/v1/agent/service/deregister/a");
  await first.consul.listener.stop();
  const next = aRun();
  await next.pass(7);
  expect(await next.agent("services")).toEqual({});
});
