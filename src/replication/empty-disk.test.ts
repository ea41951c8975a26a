import { expect, test } from "vitest";
import { aControlPlane, TestAgent } from "../../test/support/control-plane/control-plane.ts";
import { policyChange } from "../../test/support/control-plane/policy-changes.ts";
import { ReplicaPair } from "../../test/support/replication/replica-pair.ts";
import { createProbeRoutes } from "../apps/control-plane/admin/admin-pages.ts";
import { memoryStore } from "../apps/control-plane/resources/io/local-store.ts";
import { NO_LOCALITY } from "../shared/core/instance.ts";
import { serviceKey } from "../shared/core/names.ts";

const orders = serviceKey("default", "orders");
const caller = { name: "anonymous", peer: "p" };

function replica(pair: ReplicaPair, replicaId: string, leadership?: object) {
  const shared = { wasRead: true, markSuspect() {}, isCovered: () => false, identity: 1 };
  const store = Object.assign(memoryStore(pair.clock), { shared });
  const state = { ...store.state };
  Object.defineProperty(store, "state", { value: state });
  const cluster = { ...pair.join(replicaId), leadership };
  const options = { replicaId, cluster, resourceStore: store, settleAfterMs: 30_000 };
  const plane = aControlPlane(pair.clock, options as never);
  const pages = createProbeRoutes(plane, () => false).pages;
  const ready = () => pages["/readyz"]?.({ path: "/readyz", query: new Map() });
  const hello = { agentId: "a", isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" };
  const watch = () =>
    plane.access.watches.open(caller, { ...hello, seen: [] }, new TestAgent(plane, "b"));
  return { plane, store, shared, state, ready, watch };
}

test.each([
  { what: "has lost them", problemKind: "replaced", wasRead: true },
  { what: "cannot be read", problemKind: "no-quorum", wasRead: false },
])(
  "a new replica without its peer's resources serves no agents when JetStream $what",
  async ({ problemKind, wasRead }) => {
    const pair = new ReplicaPair();
    const old = replica(pair, "old");
    const change = policyChange(orders, "random");
    await old.store.write(change);
    Object.assign(old.state, { problemKind });
    await pair.pass(31_000);
    const fresh = replica(pair, "new");
    fresh.shared.wasRead = wasRead;
    for (const ms of [2_000, 60_000]) {
      await pair.pass(ms);
      expect(fresh.ready()?.status).toBe(503);
      expect(fresh.watch).toThrow(/empty disk.* resources of old/);
      expect(() =>
        fresh.plane.access.resources.list(caller, "", "", { size: 1, token: "" }),
      ).toThrow(/empty disk/);
    }
    expect(old.ready()?.status).toBe(200);
    Object.assign(old.state, { problemKind: undefined });
    fresh.shared.wasRead = true;
    await fresh.store.write(change);
    await pair.pass(10_000);
    expect(fresh.ready()?.status).toBe(200);
    expect(fresh.watch).not.toThrow();
  },
);

test("a new replica serves agents although a resource change has not reached it yet", async () => {
  const pair = new ReplicaPair();
  await replica(pair, "old").store.write(policyChange(orders, "random"));
  await pair.pass(31_000);
  const fresh = replica(pair, "new");
  await pair.pass(3_500);
  expect(fresh.ready()?.status).toBe(200);
  expect(fresh.watch).not.toThrow();
});

test.each([
  { what: "the first leader gives lists at once", term: 1, isWaiting: false },
  { what: "a later leader waits 30 s for others", term: 7, isWaiting: true },
])(
  "when a replica starts with an empty disk and reaches no peer, $what",
  async ({ term, isWaiting }) => {
    const pair = new ReplicaPair();
    const { plane, ready } = replica(pair, "new", {
      term: () => term,
      leader: "new",
      close: async () => {},
    });
    await pair.pass(4_000);
    expect([plane.discovery.awaitsPeers, ready()?.status]).toEqual([
      isWaiting,
      isWaiting ? 503 : 200,
    ]);
    await pair.pass(27_000);
    expect([plane.discovery.awaitsPeers, ready()?.status]).toEqual([false, 200]);
  },
);
