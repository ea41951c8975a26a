import { beforeEach, expect, test } from "vitest";
import { TestConsul } from "../../../../../test/support/control-plane/consul-listener.ts";
import { FakeCluster } from "../../../../../test/support/replication/fake-cluster.ts";
import { closeConnectionsWhileCutOff } from "../closing-while-cut-off.ts";

const ACCEPTED = { ok: true, detail: "" };
const REFUSED = { ok: false, detail: "refused", isRefused: true as const };
const SILENT = { ok: false, detail: "no answer" };

let cluster: FakeCluster;
let one: TestConsul;
let two: TestConsul;
let three: TestConsul;

beforeEach(async () => {
  cluster = new FakeCluster();
  const start = (id: string) => new TestConsul(cluster.replica(id), cluster.clock);
  [one, two, three] = [start("one"), start("two"), start("three")];
  await cluster.pass(10_000, 100);
});

function register(consul: TestConsul, n: number, Check: object = { TTL: "5s" }) {
  const service = { Name: "orders", ID: `o${n}`, Address: `10.0.0.${n}`, Port: 80 };
  const more = { Status: "passing", DeregisterCriticalServiceAfter: "1m" };
  return consul.put("/v1/agent/service/register", { ...service, Check: { ...Check, ...more } });
}

async function passing(consul: TestConsul): Promise<string[]> {
  const { body } = await consul.get("/v1/health/service/orders?passing");
  return Array.isArray(body) ? body.map(({ Service }) => Service.ID).sort() : [];
}

async function cutOff(): Promise<void> {
  await cluster.pass(3_000, 100);
  cluster.network.disconnect("one");
}

/**
 * Sends a TTL report for `o1` every second.
 * @returns the distinct response statuses
 */
async function report(consul: TestConsul, seconds: number, word = "pass"): Promise<number[]> {
  const statuses = new Set<number>();
  for (let i = 0; i < seconds; i++) {
    statuses.add((await consul.put(`/v1/agent/check/${word}/service:o1`)).status);
    await cluster.pass(1_000, 250);
  }
  return [...statuses];
}

function majorityFinds(result: TestConsul["result"]): void {
  [two.result, three.result] = [result, result];
}

test("a service stays passing while it sends its TTL reports to a partitioned replica [full]", async () => {
  await register(one, 1);
  await cutOff();
  expect(await report(one, 700)).toEqual([200]);
  expect(await passing(two)).toEqual(["o1"]);
  cluster.network.connect("one");
  await report(one, 20);
  expect([await passing(one), await passing(two)]).toEqual([["o1"], ["o1"]]);
});

test("a service that was removed during a partition returns if it kept reporting to the isolated replica", async () => {
  await register(one, 1);
  await cutOff();
  majorityFinds(REFUSED);
  await report(one, 150);
  expect((await two.get("/v1/catalog/service/orders")).body).toEqual([]);
  cluster.network.connect("one");
  await report(one, 3);
  expect([await passing(one), await passing(two)]).toEqual([["o1"], ["o1"]]);
});

test("a partitioned replica keeps a service passing while the service sends TTL reports to another replica", async () => {
  await register(one, 1);
  await cutOff();
  await report(two, 100);
  expect(await passing(one)).toEqual(["o1"]);
  cluster.network.connect("one");
  await cluster.pass(2_000, 100);
  expect(await passing(two)).toEqual(["o1"]);
});

test("a service taken over from a partitioned replica is passing only while its port accepts connections", async () => {
  await register(one, 1);
  await cutOff();
  majorityFinds(REFUSED);
  await report(one, 70);
  expect(await passing(two)).toEqual([]);
  majorityFinds(ACCEPTED);
  await report(one, 5);
  expect(await passing(two)).toEqual(["o1"]);
});

test("services taken over from another replica stay passing if all of them are unreachable (self-preservation) [full]", async () => {
  for (const n of [1, 2, 3, 4, 5, 6])
    await register(one, n, { TCP: `10.0.0.${n}:80`, Interval: "5s" });
  cluster.network.kill("three");
  await cluster.pass(30_000, 250);
  await cutOff();
  majorityFinds(SILENT);
  await cluster.pass(450_000, 500);
  expect(await passing(two)).toHaveLength(6);
});

test.each([
  ["reaches no other one fails no service that it cannot reach", true, 6],
  ["has only lost NATS still does", false, 3],
])(
  "when Consul health probes time out, a partitioned replica that %s",
  async (_, isOffline, count) => {
    for (const n of [1, 2, 3, 4, 5, 6])
      await register(n < 4 ? one : two, n, { TCP: `10.0.0.${n}:80`, Interval: "5s" });
    await cluster.pass(6_000, 250);
    await cutOff();
    if (isOffline) for (const id of ["two", "three"]) cluster.silent.add(`${id}:7400`);
    await cluster.pass(10_000, 250);
    one.result = SILENT;
    await cluster.pass(60_000, 250);
    expect(await passing(one)).toHaveLength(count);
  },
);

test("a partitioned replica applies a changed check status locally, but responds with 503", async () => {
  await register(one, 1);
  await cutOff();
  await report(one, 2);
  expect(await report(one, 2, "fail")).toEqual([503]);
  expect(await passing(one)).toEqual([]);
  expect((await one.put("/v1/agent/service/deregister/elsewhere")).status).toBe(503);
});

test("a re-registration at a partitioned replica overrides an earlier deregistration at another replica", async () => {
  await register(one, 1);
  await cutOff();
  await two.put("/v1/agent/service/deregister/o1");
  await cluster.pass(100);
  await register(one, 1);
  cluster.network.connect("one");
  expect(await report(one, 10)).toEqual([200]);
  expect([await passing(one), await passing(two)]).toEqual([["o1"], ["o1"]]);
});

test.each([
  ["knows no such service", false],
  ["knows its predecessor", true],
])(
  "a deregistration during a partition takes effect later, even if sent to a replica that %s",
  async (_, isKnown) => {
    const service = { Name: "orders", ID: "o1", Address: "10.0.0.1" };
    if (isKnown) await two.put("/v1/agent/service/register", { ...service, Port: 79 });
    await cutOff();
    await cluster.pass(15_000, 250);
    await one.put("/v1/agent/service/register", { ...service, Port: 80 });
    await cluster.pass(1_000, 250);
    expect((await two.put("/v1/agent/service/deregister/o1")).status).toBe(isKnown ? 200 : 404);
    cluster.network.connect("one");
    await cluster.pass(10_000, 250);
    expect([await passing(one), await passing(two)]).toEqual([[], []]);
  },
);

test("a delayed deregistration does not remove a service that registered again afterwards", async () => {
  await cutOff();
  await cluster.pass(15_000, 250);
  await register(one, 1, { TTL: "60s" });
  await cluster.pass(1_000, 250);
  await two.put("/v1/agent/service/deregister/o1");
  await cluster.pass(100);
  await register(one, 1, { TTL: "60s" });
  cluster.network.connect("one");
  await cluster.pass(10_000, 250);
  expect([await passing(one), await passing(two)]).toEqual([["o1"], ["o1"]]);
});

test.each([
  "/v1/agent/service/o9",
  "/v1/agent/health/service/id/o9",
  "/v1/agent/health/service/name/stock",
  "/v1/catalog/services",
  "/v1/health/service/stock",
])(
  "a partitioned replica answers %s with 503 instead of a possibly incomplete result",
  async (path) => {
    await cutOff();
    await cluster.pass(2_000, 250);
    expect((await one.get(path)).status).toBe(503);
  },
);

test("a partitioned replica ends a blocking query with 503, unless the query allows stale results", async () => {
  await register(one, 1, { TTL: "60s" });
  await cluster.pass(1_000, 250);
  const path = "/v1/health/service/orders";
  const { index } = await one.get(path);
  const waits = ["", "&stale"].map((more) => one.get(`${path}?index=${index}${more}`));
  await cutOff();
  await cluster.pass(17_000, 250);
  const [plain, stale] = await Promise.all(waits);
  expect([plain?.status, stale?.status]).toEqual([503, 200]);
  expect(stale?.headers?.["x-consul-knownleader"]).toBe("false");
  expect(Number(stale?.headers?.["x-consul-lastcontact"])).toBeGreaterThanOrEqual(8_000);
  expect((await one.get(`${path}?consistent`)).status).toBe(503);
  expect(await passing(one)).toEqual(["o1"]);
});

test.each([
  [true, { connection: "close" }],
  [false, undefined],
])(
  "only a partitioned replica closes the connection after a response (partitioned: %s, headers: %j)",
  async (isCutOff, headers) => {
    const answer = { status: 200, body: "" };
    const api = closeConnectionsWhileCutOff(() => answer, { isCutOff });
    expect((await api({} as never)).headers).toEqual(headers);
  },
);

test("a newly started replica returns 503 instead of 404 for a check that its peers may have", async () => {
  const fresh = new TestConsul(cluster.replica("four"), cluster.clock);
  const statuses = async () => [
    (await fresh.put("/v1/agent/check/pass/service:o9")).status,
    (await fresh.get("/v1/agent/service/o9")).status,
  ];
  expect(await statuses()).toEqual([503, 503]);
  await cluster.pass(4_000, 250);
  expect(await statuses()).toEqual([404, 404]);
});

test("a check ignores a probe timeout from a partition once its port is reachable again, but counts a later timeout", async () => {
  await register(one, 1, { HTTP: "http://10.0.0.1/", Interval: "60s" });
  await cutOff();
  one.result = SILENT;
  await cluster.pass(65_000, 250);
  one.tcpResult = ACCEPTED;
  await cluster.pass(30_000, 250);
  expect(await passing(one)).toEqual(["o1"]);
  await cluster.pass(40_000, 250);
  expect(await passing(one)).toEqual([]);
});

test("a TTL does not run out while reports still go to a former owner that has not heard of the takeover", async () => {
  await register(one, 1, { TTL: "2s" });
  await report(one, 2);
  cluster.network.link("two", "one").delayMs = [3_500, 3_500];
  await register(two, 1, { TTL: "2s" });
  for (let i = 0; i < 3; i++) {
    await report(one, 1);
    expect(await passing(two)).toEqual(["o1"]);
  }
});

test("a TTL does not run out at an adopter while the former owner lacks the adoption and gets the reports", async () => {
  await register(one, 1);
  await cutOff();
  await report(one, 80);
  // Heartbeats still arrive, but each request for the missed changes times out.
  for (const from of ["two", "three"]) cluster.network.link(from, "one").delayMs = [3_000, 3_000];
  cluster.network.connect("one");
  await report(one, 30);
  expect([await passing(two), await passing(three)]).toEqual([["o1"], ["o1"]]);
});
