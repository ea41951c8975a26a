import { expect, test } from "vitest";
import {
  aSnapshot,
  EMPTY_SNAPSHOT,
  ENDPOINT_A,
  ENDPOINT_B,
  TEST_EPOCH,
} from "../../../../test/support/client/endpoint-updates.ts";
import { startOrdersWatch, upstreamOf } from "../../../../test/support/client/watching.ts";
import { aFailoverAgent, meshEndpoints } from "../../../../test/support/proxy/failover-agent.ts";
import { explainPage } from "./explain-page.ts";
import { requireKnownService } from "./known-service.ts";
import { trafficPage } from "./traffic-page.ts";

const NAME = "default/orders";

test("the explain page shows the agent's request statistics for each endpoint, and their age", () => {
  const { table, clock, watch } = startOrdersWatch();
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
  const upstream = upstreamOf(table);
  const [first] = upstream.loads;
  if (first === undefined) throw new Error("an endpoint was expected");
  const beganAtMs = clock.nowMs();
  upstream.begin(first, beganAtMs);
  upstream.begin(first, beganAtMs);
  clock.advance(40);
  upstream.end(first, "success", beganAtMs, clock.nowMs());
  clock.advance(1_000);
  const page = explainPage(
    requireKnownService(table.entries(), NAME),
    undefined,
    watch.state,
    clock.nowMs(),
  );
  expect(page).toMatchObject({ service: NAME, policy: "round_robin", hashOn: null });
  expect(page.list).toMatchObject({ source: "replica", ageMs: 1_040 });
  expect(page.endpoints.map(({ measured }) => measured)).toMatchObject([
    { inFlight: 1, responseAgeMs: 1_000, successRate: 1 },
    { inFlight: 0, responseMs: null, responseAgeMs: null },
  ]);
});

test("the explain page reports that an endpoint is unused because the settings forbid its unix socket", () => {
  const { table, clock, watch } = startOrdersWatch();
  const address = { kind: "unix", value: "/run/engine.sock" } as const;
  table.apply(aSnapshot([ENDPOINT_A, { ...ENDPOINT_B, address }]), TEST_EPOCH);
  const entry = requireKnownService(table.entries(), NAME);
  const { endpoints } = explainPage(entry, undefined, watch.state, clock.nowMs());
  expect(endpoints).toMatchObject([
    { id: "a", probability: 1, reason: null },
    { id: "b", probability: 0, reason: { by: "unix-socket" } },
  ]);
  expect(endpoints[1]?.reason?.why).toContain("/run/engine.sock, which this agent may not use");
});

test.each([
  {
    method: "GET",
    shares: [0, 1],
    by: "operations",
    why: /^GET .* what the backup serves goes there$/,
  },
  { method: "POST", shares: [1, 0], by: "moved", why: /^POST .* so all requests follow$/ },
])(
  "the explain page shows that a failing $method has moved",
  async ({ method, shares, by, why }) => {
    const { plane, publish, load, send, faults, clock } = aFailoverAgent();
    const backups = meshEndpoints("backup", 1).map((one) => ({ ...one, priority: 1 }));
    publish("orders", [...meshEndpoints("primary", 1), ...backups], {});
    await load(1, { method });
    for (let second = 0; second < 6; second++) {
      faults.clear();
      send({ path: "/health" });
      faults.set("primary", "errors");
      await load(1, { method });
    }
    const entry = requireKnownService(plane.table.entries(), NAME);
    const { endpoints } = explainPage(
      entry,
      undefined,
      startOrdersWatch().watch.state,
      clock.nowMs(),
    );
    expect(endpoints.map(({ probability }) => probability)).toEqual(shares);
    expect(endpoints[1]).toMatchObject({
      ejection: null,
      reason: { by, why: expect.stringMatching(why) },
    });
  },
);

test("the traffic page counts attempts per endpoint and per service", async () => {
  const { table, clock } = startOrdersWatch();
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
  const upstream = upstreamOf(table);
  const [first] = upstream.loads;
  if (first === undefined) throw new Error("an endpoint was expected");
  upstream.begin(first, 0);
  upstream.end(first, "failure", 0, 0.3);
  upstream.health.refused(first, "refused", 0);
  const { services } = await trafficPage([...table.entries()], clock);
  const once = { inFlight: 0, begun: 1, succeeded: 0, failed: 1, latencyCounts: [0, 1] };
  expect(services).toMatchObject([
    {
      service: NAME,
      ejections: 1,
      ...once,
      endpoints: [
        { id: "a", ejected: "refused", ...once },
        { id: "b", ejected: "", begun: 0, latencyCounts: [] },
      ],
    },
  ]);
});

test("the explain page fails with a specific error for an invalid query or unknown service", () => {
  const { table, clock, watch } = startOrdersWatch();
  const ask = (name: string | undefined, key?: string) => () =>
    explainPage(requireKnownService(table.entries(), name), key, watch.state, clock.nowMs());
  expect(ask(undefined)).toThrow("service: write NAMESPACE/NAME");
  expect(ask("orders")).toThrow("service: write NAMESPACE/NAME");
  expect(ask("default/films")).toThrow(/knows no service default\/films: .*first request/);
  expect(ask(NAME)).toThrow("no control plane has told it yet");
  table.apply({ ...EMPTY_SNAPSHOT, kind: "absent", exists: false }, TEST_EPOCH);
  expect(ask(NAME)).toThrow("no instance of it is registered");
  table.apply(aSnapshot([ENDPOINT_A], { version: 2 }), TEST_EPOCH);
  expect(ask(NAME, "")).toThrow("key: is empty");
  expect(ask(NAME, "10.0.0.1")).toThrow("balanced by round_robin");
});

test("the explain page shows that a service's only endpoint gets no requests while ejected, if a Route has a fallback", () => {
  const { table, clock, watch } = startOrdersWatch();
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  const upstream = upstreamOf(table);
  for (const load of upstream.loads) upstream.health.refused(load, "refused", 0);
  const explained = () =>
    explainPage(requireKnownService(table.entries(), NAME), undefined, watch.state, clock.nowMs());
  expect(explained().endpoints).toMatchObject([{ probability: 1 }]);
  upstream.diversions.began(
    {
      subset: undefined,
      to: "the fallback archive",
      isFallback: true,
      tier: "archive",
      unconnected: [],
      route: undefined,
    },
    0,
  );
  expect(explained().endpoints).toMatchObject([
    { probability: 0, reason: { why: "refused; a Route sends its requests to another service" } },
  ]);
});
