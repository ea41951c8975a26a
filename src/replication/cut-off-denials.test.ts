import { expect, test } from "vitest";
import { TestConsul } from "../../test/support/control-plane/consul-listener.ts";
import { aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import { eurekaApi } from "../apps/control-plane/compat/eureka/eureka-api.ts";
import { listServiceNames } from "../apps/control-plane/compat/nacos/answers.ts";
import type { RegistrationId } from "../shared/core/names.ts";

const NO_ID = "" as RegistrationId;
const PAGE = { size: 10, token: "" };

async function withOneCutOff() {
  const cluster = new FakeCluster();
  const [one, two] = [cluster.replica("one"), cluster.replica("two"), cluster.replica("three")];
  const { caller } = new TestConsul(one, cluster.clock);
  await cluster.pass(10_000, 100);
  cluster.network.disconnect("one");
  await cluster.pass(15_000, 250);
  return { cluster, caller, one: one.access.registry, two: two.access.registry };
}

test("a partitioned replica fails a service listing instead of returning an empty list", async () => {
  const { caller, one, two } = await withOneCutOff();
  const page = {
    namespace: "",
    groupName: "DEFAULT_GROUP",
    serviceName: "",
    pageNo: 1,
    pageSize: 10,
  };
  expect(() => one.listServices(caller, "", PAGE)).toThrow(/cut off/);
  expect(() => listServiceNames({ registry: one, caller }, page)).toThrow(/cut off/);
  expect(two.listServices(caller, "", PAGE).items).toEqual([]);
  expect(listServiceNames({ registry: two, caller }, page).count).toBe(0);
});

test("a partitioned replica returns 503 instead of an empty result for a Eureka virtual address", async () => {
  const { caller, one, two } = await withOneCutOff();
  const request = { caller, method: "GET", path: ["eureka", "vips", "orders"], accept: "" };
  const ask = async (registry: typeof one) =>
    (await eurekaApi(registry)({ ...request, query: new URLSearchParams() } as never)).status;
  expect([await ask(one), await ask(two)]).toEqual([503, 200]);
});

test.each([
  ["before it ends", false, 0],
  ["after it stays", true, 1],
])(
  "deregistering by name during a partition also reaches the other side: a registration from %s",
  async (_, isAfter, count) => {
    const { cluster, caller, one, two } = await withOneCutOff();
    const register = () =>
      one.register(caller, () =>
        aRegisterInput({ id: "a", registrationId: NO_ID, leaseMs: 300_000 }),
      );
    if (!isAfter) register();
    await cluster.pass(1_000, 250);
    const lease = { ...aLeaseKey("a"), registrationId: NO_ID };
    await expect(two.deregister(caller, lease)).rejects.toThrow(/no instance/);
    if (isAfter) register();
    cluster.network.connect("one");
    await cluster.pass(10_000, 250);
    for (const registry of [one, two])
      expect(registry.catalog(caller, "").find(lease.service)?.size ?? 0).toBe(count);
  },
);

test.each([true, false])(
  "after a partition, the latest drain or undrain wins, even if the other side made more of them (draining: %s)",
  async (isDraining) => {
    const cluster = new FakeCluster();
    const [one, two] = [cluster.replica("one"), cluster.replica("two"), cluster.replica("three")];
    await cluster.pass(10_000, 100);
    two.replica.register(aRegisterInput({ id: "a", leaseMs: 300_000 }));
    const decide = ({ replica }: typeof one, drains: boolean) =>
      drains
        ? replica.drain(aLeaseKey("a"), 0, AbortSignal.abort())
        : replica.undrain(aLeaseKey("a"));
    await decide(two, isDraining);
    await cluster.pass(2_000, 100);
    cluster.network.disconnect("one");
    await cluster.pass(12_000, 250);
    for (const drains of [!isDraining, isDraining, !isDraining]) await decide(one, drains);
    await cluster.pass(4_000, 250);
    await decide(two, isDraining);
    cluster.network.connect("one");
    await cluster.pass(10_000, 250);
    for (const { replica } of [one, two])
      expect(replica.registry.find(aLeaseKey("a"))?.isDraining).toBe(isDraining);
  },
);
