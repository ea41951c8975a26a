import { beforeEach, expect, test } from "vitest";
import { TestConsul } from "../../../../../test/support/control-plane/consul-listener.ts";
import { aControlPlane } from "../../../../../test/support/control-plane/control-plane.ts";
import { ReplicaPair } from "../../../../../test/support/replication/replica-pair.ts";

const REGISTER = "/v1/agent/service/register";
const DEREGISTER = "/v1/agent/service/deregister/orders-8080";

let pair: ReplicaPair;
let planes: ReturnType<typeof aControlPlane>[];
let one: TestConsul;
let two: TestConsul;
let three: TestConsul;

function start(replicaId: string): TestConsul {
  // Port probes of adopted instances always fail. Consul services have their own checks, and must be unaffected.
  const prober = { probe: async () => ({ ok: false, detail: "", isRefused: true as const }) };
  const cluster = { ...pair.join(replicaId), prober };
  const plane = aControlPlane(pair.clock, { replicaId, cluster });
  planes.push(plane);
  return new TestConsul(plane, pair.clock, undefined, cluster);
}

beforeEach(async () => {
  pair = new ReplicaPair();
  planes = [];
  [one, two] = [start("one"), start("two")];
  three = start("three");
  await pair.pass(6_000);
});

function from(host: string, consul: TestConsul): TestConsul {
  consul.caller = { name: "test", peer: `${host}:40000` };
  return consul;
}

const spring = (Address: string, Check?: object) => ({
  ID: "orders-8080",
  Name: "orders",
  Address,
  Port: 8080,
  Check,
});

async function listed(consul: TestConsul, query = "passing"): Promise<string[]> {
  const { body } = await consul.get(`/v1/health/service/orders?${query}`);
  expect(body).toBeInstanceOf(Array);
  return body
    .map(
      ({ Service }: { Service: Record<string, string> }) =>
        `${Service["ID"]} ${Service["Address"]}`,
    )
    .sort();
}

const BOTH = ["orders-8080 10.0.0.1", "orders-8080 10.0.0.2"];

test.each([0, 1_000])(
  "two machines can use the same service ID when they register %d ms apart at two replicas",
  async (ms) => {
    await from("10.0.0.1", one).put(REGISTER, spring("10.0.0.1"));
    await pair.pass(ms);
    await from("10.0.0.2", two).put(REGISTER, spring("10.0.0.2"));
    await pair.pass(2_000);
    expect([await listed(one), await listed(two)]).toEqual([BOTH, BOTH]);
    expect((await from("10.0.0.1", two).put(DEREGISTER)).status).toBe(200);
    await pair.pass(4_000);
    expect((await two.put(DEREGISTER)).status).toBe(404);
    expect([await listed(one), await listed(two)]).toEqual([[BOTH[1]], [BOTH[1]]]);
  },
);

test("two services behind the same NAT can share an ID, and ?node= selects one of them", async () => {
  from("192.0.2.1", one);
  await one.put(REGISTER, spring("10.0.0.1"));
  await one.put(REGISTER, spring("10.0.0.2"));
  expect(await one.put(DEREGISTER)).toMatchObject({
    status: 400,
    body: expect.stringContaining("?node=ADDRESS"),
  });
  expect(await listed(one)).toEqual(BOTH);
  await one.put(`${DEREGISTER}?node=10.0.0.2`);
  expect(await listed(one)).toEqual([BOTH[0]]);
});

test("a service stays listed while another replica takes over its checks from a dead replica", async () => {
  await from("10.0.0.1", one).put(
    REGISTER,
    spring("10.0.0.1", { HTTP: "http://10.0.0.1:8080/", Interval: "2s" }),
  );
  await pair.pass(3_000);
  pair.network.kill("one");
  await one.listener.stop();
  for (let second = 0; second < 60; second++) {
    await pair.pass(1_000);
    expect([second, await listed(two)]).toEqual([second, [BOTH[0]]]);
  }
  const { result } = two;
  two.result = { ok: false, detail: "GET / answered 500", status: 500 };
  three.result = two.result;
  await pair.pass(3_000);
  expect(await listed(two)).toEqual([]);
  [two.result, three.result] = [result, result];
  await pair.pass(3_000);
  expect(await listed(two)).toEqual([BOTH[0]]);
});

test("a dead replica's Consul services are never without an owner, so that a closed port cannot expire them", async () => {
  for (let i = 0; i < 18; i++)
    await from("10.0.0.1", one).put(REGISTER, { ...spring("10.0.0.1"), ID: `orders-${i}` });
  await pair.pass(3_000);
  pair.network.kill("one");
  await one.listener.stop();
  for (let ms = 0; ms < 70_000; ms += 100) {
    await pair.pass(100);
    const unowned = planes.slice(1).map((plane) => plane.registry.records.unowned.group.size);
    expect([ms, unowned]).toEqual([ms, [0, 0]]);
  }
  expect(await listed(two)).toHaveLength(18);
});

test("any replica accepts TTL reports, even after the owning replica has died", async () => {
  await from("10.0.0.1", one).put(REGISTER, spring("10.0.0.1", { TTL: "6s" }));
  await pair.pass(1_000);
  from("10.0.0.1", two);
  for (let turn = 0; turn < 10; turn++) {
    if (turn === 5) pair.network.kill("one");
    const reported = two.put("/v1/agent/check/pass/service:orders-8080");
    await pair.pass(3_000);
    expect([(await reported).status, await listed(two)]).toEqual([200, [BOTH[0]]]);
  }
  await pair.pass(6_000);
  expect(await listed(two)).toEqual([]);
});

test("a blocking query accepts an index from another replica, and waits until the list changes", async () => {
  await from("10.0.0.1", one).put(REGISTER, spring("10.0.0.1"));
  await pair.pass(5_000);
  const { index } = await one.get("/v1/health/service/orders");
  let next: number | undefined;
  void two.get(`/v1/health/service/orders?index=${index}`).then((answer) => {
    next = answer.index;
  });
  await pair.pass(5_000);
  expect(next).toBeUndefined();
  await from("10.0.0.2", one).put(REGISTER, spring("10.0.0.2"));
  await pair.pass(500);
  expect(next).toBeGreaterThan(index);
});

test.each([
  ['Service.Meta.stage == "live"', [0]],
  ['"canary" in Service.Tags and not Service.Port == 1', [1]],
  ['Service.Address matches "^10\\\\.0" or Service.Meta is empty', [0, 1]],
  ['Checks.Status != "passing"', []],
])("the filter %s selects the instances %j", async (filter, chosen) => {
  await from("10.0.0.1", one).put(REGISTER, { ...spring("10.0.0.1"), Meta: { stage: "live" } });
  await from("10.0.0.2", one).put(REGISTER, { ...spring("10.0.0.2"), Tags: ["canary"] });
  expect(await listed(one, `filter=${encodeURIComponent(filter)}`)).toEqual(
    chosen.map((at) => BOTH[at]),
  );
});

test("a Consul service name is returned unchanged, even if it is not a valid or unique DNS label", async () => {
  const names = ["a_b", "a.b", "订单-web", "web", "订单", "库存", "n".repeat(76)];
  for (const [at, Name] of names.entries())
    await one.put(REGISTER, { ID: `i${at}`, Name, Port: 80 + at });
  await pair.pass(1_000);
  for (const [at, name] of names.entries()) {
    const { body } = await two.get(`/v1/catalog/service/${encodeURIComponent(name)}`);
    expect(body).toMatchObject([{ ServiceName: name, ServicePort: 80 + at }]);
  }
});

test("a Consul query for `web` does not return a service named `web` with a non-ASCII prefix", async () => {
  await one.put(REGISTER, { Name: "订单-web", Port: 80 });
  expect((await one.get("/v1/catalog/service/web")).body).toEqual([]);
});
