import { expect, test, vi } from "vitest";
import {
  aDelta,
  anEndpoint,
  aRemoval,
  aSnapshot,
  EMPTY_SNAPSHOT,
  ENDPOINT_A,
  ENDPOINT_A_DRAINING,
  ENDPOINT_B,
  endpointsDigestOf,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import { FakeLog } from "../../../test/support/client/fake-streams.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import type { PolicyName } from "../../balancing/core/policy.ts";
import type { ServiceUpdate } from "../../discovery/core/update.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { NO_INSTANCE_RESULT } from "../../shared/core/request-outcome.ts";
import { MAX_SERVICES, type ServiceEntry, ServiceTable } from "./service-table.ts";

const KEY = serviceKey("default", "orders");

function tableWith(
  options: { policy?: PolicyName; isPolicyFixed?: boolean; wantsAll?: boolean } = {},
) {
  const clock = new FakeClock();
  const log = new FakeLog();
  const asked: string[] = [];
  const forgotten: string[] = [];
  let changes = 0;
  const table = new ServiceTable({
    clock,
    log,
    wantsAll: options.wantsAll ?? false,
    settingsOf: () => ({
      policy: options.policy ?? "least_request",
      connectTimeoutMs: 1,
      requestTimeoutMs: 1,
      idleTimeoutMs: 1,
      retryAttempts: 0,
      maxConnectionsPerEndpoint: 1,
    }),
    isPolicyFixed: () => options.isPolicyFixed ?? false,
    isConfigured: (key) => key.endsWith("/configured"),
    onSubscribe: (namespace, service) => asked.push(`${namespace}/${service}`),
    onForget: (_namespace, service) => forgotten.push(service),
    onIdle: () => undefined,
    onChange: () => {
      changes++;
    },
  });
  return { clock, log, asked, forgotten, table, changeCount: () => changes };
}

function record(policy: string): ServiceUpdate {
  const defaults = { protocol: "http1" as const, policy };
  return {
    type: "service",
    namespace: "default",
    service: "orders",
    version: 1,
    settled: true,
    defaults,
  };
}

test("concurrent lookups of an unknown service share one subscription and one result", async () => {
  const { table, asked } = tableWith();
  const waits = [
    table.waitFor("default", "orders", 1_000),
    table.waitFor("default", "orders", 1_000),
  ];
  expect(asked).toEqual(["default/orders"]);
  expect(table.lookup("default", "orders")).toBeUndefined();
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
  const [first, second] = await Promise.all(waits);
  expect(first?.endpointCount).toBe(2);
  expect(second).toBe(first);
  expect(table.lookup("default", "orders")).toBe(first);
});

test("an agent drops a service's cached defaults and resources if a settled replica sends none", () => {
  const { table } = tableWith();
  const { defaults } = record("round_robin");
  const resources = [{ kind: "Access", revision: 1, spec: '{"allow":[]}' }];
  table.subscribe("default", "orders");
  table.apply({ ...record("round_robin"), resources }, TEST_EPOCH);
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  table.apply({ ...aSnapshot([ENDPOINT_A]), settled: false }, TEST_EPOCH + 1);
  expect(table.entry(KEY)).toMatchObject({ defaults, resources });
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent", exists: false }, TEST_EPOCH + 1);
  expect(table.entry(KEY)).toMatchObject({ defaults, resources });
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH + 1);
  expect(table.entry(KEY)).toMatchObject({ defaults: undefined, resources: undefined });
});

test.each([
  { canaryWeight: 50, held: false },
  { canaryWeight: 0, held: true },
])(
  "beside a refused replacement, a canary with the weight $canaryWeight leaves a drain held: $held",
  ({ canaryWeight, held }) => {
    const { table } = tableWith();
    const backends = [
      { subset: { version: "canary" }, weight: canaryWeight },
      { subset: { version: "" }, weight: 100 - canaryWeight },
    ];
    const resources = [{ kind: "Route", revision: 1, spec: JSON.stringify({ backends }) }];
    table.subscribe("default", "orders");
    table.apply({ ...record("round_robin"), resources }, TEST_EPOCH);
    table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
    table.apply(aDelta(1, [ENDPOINT_A], { removals: [aRemoval("b", "evicted")] }), TEST_EPOCH);
    const canary = { ...anEndpoint("c"), metadata: new Map([["version", "canary"]]) };
    const restored = aSnapshot([ENDPOINT_A_DRAINING, ENDPOINT_B, canary], { version: 3 });
    expect(table.apply(restored, TEST_EPOCH)?.held).toBe(held);
  },
);

test("a wait for a service ends when the server says that the service is absent, but not while it is still unknown", async () => {
  const { table, clock } = tableWith();
  const waiting = table.waitFor("default", "orders", 1_000);
  table.apply({ ...EMPTY_SNAPSHOT, kind: "pending", version: 0, settled: false }, TEST_EPOCH);
  clock.advance(1_000);
  expect(await waiting).toBeUndefined();
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent", exists: false }, TEST_EPOCH);
  expect(table.lookup("default", "orders")?.endpointCount).toBe(0);
  expect(table.entry(KEY)?.exists).toBe(false);
});

test.each([
  ["default", "Orders"],
  ["default", "../etc"],
  ["", "orders"],
])("the service table does not subscribe to the invalid name %s/%s", async (namespace, service) => {
  const { table, asked } = tableWith();
  expect(await table.waitFor(namespace, service, 1_000)).toBeUndefined();
  expect(asked).toEqual([]);
  expect(table.size).toBe(0);
});

test("a full service table accepts a new service only by evicting a service that does not exist", async () => {
  const { table, log, forgotten } = tableWith();
  for (let i = 0; i < MAX_SERVICES; i++) table.subscribe("default", `s${i}`);
  expect(await table.waitFor("default", "late", 1_000)).toBeUndefined();
  expect(await table.waitFor("default", "later", 1_000)).toBeUndefined();
  expect(log.linesWith("error:")).toHaveLength(1);
  table.apply({ ...EMPTY_SNAPSHOT, service: "s7", kind: "absent", exists: false }, TEST_EPOCH);
  expect(table.subscribe("default", "late")?.key).toBe("default/late");
  expect(table.entry(serviceKey("default", "s7"))).toBeUndefined();
  expect(forgotten).toEqual(["s7"]);
  expect(table.size).toBe(MAX_SERVICES);
});

test("the table evicts the least recently requested nonexistent service first [full]", () => {
  const { table, forgotten } = tableWith();
  for (let i = 0; i < MAX_SERVICES; i++) table.subscribe("default", `s${i}`);
  for (const service of ["s1", "s2", "s3", "s4"]) {
    table.apply({ ...EMPTY_SNAPSHOT, service, kind: "absent", exists: false }, TEST_EPOCH);
  }
  table.lookup("default", "s1");
  table.apply(aSnapshot([ENDPOINT_A], { service: "s2" }), TEST_EPOCH);
  for (const service of ["x", "y", "z"]) table.subscribe("default", service);
  expect(forgotten).toEqual(["s3", "s4", "s1"]);
});

test("an agent that watches all services evicts unknown names from a full table to make room [full]", async () => {
  const { table, clock } = tableWith({ wantsAll: true });
  const answers = Array.from({ length: MAX_SERVICES }, (_, i) =>
    table.waitFor("default", `guess-${i}`, 1_000),
  );
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  expect(table.lookup("default", "orders")).toBeUndefined();
  clock.advance(1_000);
  await Promise.all(answers);
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  expect(table.lookup("default", "orders")?.endpointCount).toBe(1);
});

test.each([
  { asks: "peak_ewma", isPolicyFixed: false, used: "peak_ewma", warnings: 0 },
  { asks: "", isPolicyFixed: false, used: "least_request", warnings: 0 },
  { asks: "quantum", isPolicyFixed: false, used: "least_request", warnings: 1 },
  { asks: "random?colour=red", isPolicyFixed: false, used: "least_request", warnings: 1 },
  { asks: "peak_ewma", isPolicyFixed: true, used: "least_request", warnings: 0 },
])(
  "an agent balances with $used if the service asks for '$asks' (local override: $isPolicyFixed)",
  ({ asks, isPolicyFixed, used, warnings }) => {
    const { table, log } = tableWith({ isPolicyFixed });
    table.subscribe("default", "orders");
    table.apply(record(asks), TEST_EPOCH);
    const refused = table.apply(record(asks), TEST_EPOCH)?.rejected ?? [];
    expect(refused.map(({ id }) => id)).toEqual(warnings === 0 ? [] : ["policy"]);
    expect(table.entry(KEY)?.upstream.settings.policy).toBe(used);
    expect(log.linesWith("warn:")).toHaveLength(warnings);
    expect(table.entry(KEY)?.unknownPolicy).toBe(warnings === 0 ? "" : asks);
  },
);

test("policy parameters are applied, and cleared when the policy changes", () => {
  const { table } = tableWith();
  table.subscribe("default", "orders");
  table.apply(record("random?session=cookie:cart"), TEST_EPOCH);
  const upstream = table.entry(KEY)?.upstream;
  expect(upstream?.settings).toMatchObject({ policy: "random", session: "cookie:cart" });
  table.apply(record("random"), TEST_EPOCH);
  expect(upstream?.settings.session).toBeUndefined();
});

test("endpoints saved on disk are used at startup until the first update replaces them", () => {
  const first = tableWith();
  first.table.subscribe("default", "orders");
  first.table.apply(record("peak_ewma"), TEST_EPOCH);
  first.table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B], { version: 4 }), TEST_EPOCH);
  const services = first.table.saved();
  expect(first.changeCount()).toBe(2);

  const { table } = tableWith();
  table.restore(services);
  expect(table.lookup("default", "orders")?.endpointCount).toBe(2);
  expect(table.entry(KEY)).toMatchObject({ origin: "saved", defaults: { policy: "peak_ewma" } });
  expect(table.entry(KEY)?.set.resumeToken()).toEqual({
    epoch: TEST_EPOCH,
    version: 4,
    digest: endpointsDigestOf([ENDPOINT_A, ENDPOINT_B]),
  });
  table.apply(aSnapshot([ENDPOINT_A], { version: 9 }), TEST_EPOCH + 1);
  expect(table.lookup("default", "orders")?.endpointCount).toBe(1);
  expect(table.entry(KEY)?.origin).toBe("live");
});

test("an unsettled server removes no saved endpoints", () => {
  const { table } = tableWith();
  const resume = { epoch: 1, version: 4, digest: endpointsDigestOf([ENDPOINT_A]) };
  const saved = { namespace: "default", service: "orders", endpoints: [ENDPOINT_A], resume };
  table.restore([saved]);
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent", exists: false, settled: false }, TEST_EPOCH);
  expect(table.lookup("default", "orders")?.candidates).toHaveLength(1);
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent", exists: false, version: 2 }, TEST_EPOCH);
  expect(table.lookup("default", "orders")?.candidates).toHaveLength(0);
});

test("services that have no update yet or no endpoints are not saved", () => {
  const { table } = tableWith();
  table.subscribe("default", "waiting");
  table.subscribe("default", "orders");
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent" }, TEST_EPOCH);
  expect(table.saved()).toEqual([]);
});

test("an endpoint update without changes does not rebuild the balancing state", () => {
  const { table } = tableWith();
  table.subscribe("default", "orders");
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
  const before = table.lookup("default", "orders")?.candidates;
  table.apply(aSnapshot([anEndpoint("a"), anEndpoint("b")], { version: 2 }), TEST_EPOCH);
  expect(table.lookup("default", "orders")?.candidates).toBe(before);
});

function subscribed(table: ServiceTable, service: string): ServiceEntry {
  const entry = table.subscribe("default", service);
  if (entry === undefined) throw new Error(`no room for ${service}`);
  return entry;
}

test("a service listener is called on the first update and on each change, until it unsubscribes", () => {
  const { table } = tableWith();
  const { upstream } = subscribed(table, "orders");
  const heard: number[] = [];
  const stop = table.follow(subscribed(table, "orders"), () => heard.push(upstream.endpointCount));
  table.apply({ ...EMPTY_SNAPSHOT, kind: "pending", version: 0, settled: false }, TEST_EPOCH);
  expect(heard).toEqual([]);
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent", exists: false }, TEST_EPOCH);
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B], { version: 2 }), TEST_EPOCH);
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B], { version: 3 }), TEST_EPOCH);
  table.apply(aSnapshot([ENDPOINT_A], { version: 4 }), TEST_EPOCH);
  expect(heard).toEqual([0, 2, 1]);
  stop();
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B], { version: 5 }), TEST_EPOCH);
  expect(heard).toHaveLength(3);
});

test("a service with listeners is not dropped to make room [full]", () => {
  const { table } = tableWith();
  const stop = table.follow(subscribed(table, "s0"), () => undefined);
  for (let i = 1; i < MAX_SERVICES; i++) table.subscribe("default", `s${i}`);
  table.apply({ ...EMPTY_SNAPSHOT, service: "s0", kind: "absent", exists: false }, TEST_EPOCH);
  expect(table.subscribe("default", "late")).toBeUndefined();
  stop();
  expect(table.subscribe("default", "late")?.key).toBe("default/late");
});

function absent(service: string, exists: boolean) {
  return {
    ...EMPTY_SNAPSHOT,
    service,
    kind: "absent",
    exists,
    digest: endpointsDigestOf([]),
  } as const;
}

test("an agent drops a service that the server has forgotten, unless the service is configured or has listeners", () => {
  const { table, forgotten } = tableWith();
  for (const service of ["preview", "configured", "followed", "empty"]) {
    const entry = table.subscribe("default", service) as ServiceEntry;
    if (service === "followed") table.follow(entry, () => undefined);
    table.apply(absent(service, true), TEST_EPOCH);
    if (service !== "empty") table.apply(absent(service, false), TEST_EPOCH);
  }
  table.forgetUnused();
  expect([forgotten, table.size]).toEqual([["preview"], 3]);
});

test("a service name that never existed is dropped ten minutes after its last request", () => {
  const { clock, table, forgotten } = tableWith();
  for (const service of ["once", "again"]) {
    table.subscribe("default", service);
    table.apply(absent(service, false), TEST_EPOCH);
  }
  clock.advance(300_000);
  table.lookup("default", "again");
  clock.advance(300_000);
  table.forgetUnused();
  expect(forgotten).toEqual(["once"]);
});

test("only services that have existed, or that the settings or a rule name, are measured by name", () => {
  const { table } = tableWith();
  for (const name of ["orders", "empty", "gone", "configured", "typo", "unanswered"])
    subscribed(table, name);
  const spec = JSON.stringify({ rules: [{ name: "all", backends: [{ service: "planned" }] }] });
  const resources = [{ kind: "Route", revision: 1, spec }];
  table.apply({ ...record("round_robin"), resources }, TEST_EPOCH);
  for (const name of ["orders", "empty", "gone"]) table.apply(absent(name, true), TEST_EPOCH);
  for (const name of ["gone", "configured", "typo", "planned"])
    table.apply(absent(name, false), TEST_EPOCH);
  expect(table.measured().services.map(({ key }) => key)).toEqual(
    ["orders", "empty", "gone", "configured", "planned"].map((name) => `default/${name}`),
  );
});

test("the sum over unknown names counts each request once, and survives when a name is dropped or becomes a service", () => {
  const { table, clock } = tableWith();
  const call = (name: string, exists: boolean): void => {
    const { stats } = subscribed(table, name).upstream;
    table.apply(absent(name, exists), TEST_EPOCH);
    stats.unavailable += 1;
    stats.requests.add("", "", NO_INSTANCE_RESULT, 0);
  };
  const sums = (): number[] => {
    const { unavailable, outcomes } = table.measured().unknownNames;
    return [unavailable, outcomes.no_response];
  };
  call("typo", false);
  call("late", false);
  call("deleted", true);
  expect([sums(), sums()]).toEqual([
    [2, 2],
    [2, 2],
  ]);
  call("typo", false);
  call("late", true);
  table.apply(absent("deleted", false), TEST_EPOCH);
  clock.advance(600_000);
  table.forgetUnused();
  expect([table.size, ...sums()]).toEqual([1, 3, 3]);
});

test("in a full table, a service without instances makes room for a new one [full]", () => {
  const { table, forgotten } = tableWith({ wantsAll: true });
  for (let i = 0; i < MAX_SERVICES; i++) table.apply(absent(`preview-${i}`, true), TEST_EPOCH);
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  expect(forgotten).toEqual(["preview-0"]);
  expect(table.lookup("default", "orders")?.candidates).toHaveLength(1);
});

test("an external endpoint with the weight 0 is no candidate, even if it is the last one", () => {
  const { table } = tableWith();
  table.subscribe("default", "orders");
  let revision = 0;
  const candidatesWith = (...weights: number[]) => {
    const endpoints = weights.map((weight, i) => ({ url: `http://api${i}`, weight }));
    const spec = JSON.stringify({ endpoints });
    const resources = [{ kind: "ExternalService", revision: ++revision, spec }];
    table.apply({ ...record("round_robin"), version: revision, resources }, TEST_EPOCH);
    return table.entry(KEY)?.upstream.candidates.map(({ endpoint }) => endpoint.id);
  };
  expect(candidatesWith(1, 1)).toEqual(["api0:80", "api1:80"]);
  expect(candidatesWith(0, 1)).toEqual(["api1:80"]);
  expect(candidatesWith(0, 0)).toEqual([]);
  expect(candidatesWith(1, 0)).toEqual(["api0:80"]);
});

test("periodic work covers a watched service only once it has been looked up", () => {
  const { table, clock } = tableWith({ wantsAll: true });
  table.watch("default", "configured");
  for (const service of ["orders", "carts", "own", "unused"])
    table.apply(aSnapshot([ENDPOINT_A], { service }), TEST_EPOCH);
  const unused = table.entry(serviceKey("default", "unused"))?.upstream ?? expect.unreachable();
  const visits = [vi.spyOn(unused.health, "review"), vi.spyOn(unused.restarts, "expire")];
  table.lookup("default", "orders");
  table.subscribe("default", "carts");
  table.use(serviceKey("default", "own"));
  table.review(clock.nowMs());
  table.expireRestarts(clock.nowMs());
  const keys = Array.from(table.inUse(), ({ key }) => key);
  expect(keys).toEqual(["default/orders", "default/carts", "default/own"]);
  for (const visit of visits) expect(visit).not.toHaveBeenCalled();
});
