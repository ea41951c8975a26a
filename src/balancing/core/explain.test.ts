import { describe, expect, test } from "vitest";
import {
  endpointNamed,
  equalLoads,
  failedHealth,
  loadsWithWeights,
} from "../../../test/support/proxy/loads.ts";
import { hash32 } from "../../shared/core/hash.ts";
import { EndpointLoad } from "./endpoint-load.ts";
import {
  type BalancingExplanation,
  type ExplainedEndpoint,
  type ExplainInput,
  explainBalancing,
} from "./explain.ts";
import { explainNewAgent } from "./explain-new-agent.ts";
import { POLICY_NAMES, type PolicyName } from "./policy.ts";
import type { AvoidanceReason } from "./reason.ts";
import { RendezvousPolicy } from "./rendezvous.ts";

const NOW = 100_000;

function explained(
  loads: readonly EndpointLoad[],
  { key, ...more }: Partial<ExplainInput> & { readonly key?: string } = {},
): BalancingExplanation {
  const situation = { policy: "random", objection: () => undefined, nowMs: NOW, ...more } as const;
  return explainBalancing({ ...situation, loads }, key);
}

function idOf({ load }: ExplainedEndpoint): string {
  return load.endpoint.id;
}

/** Formats each endpoint as `id probability reason`, with the probability rounded to tenths. */
function linesOf({ endpoints }: BalancingExplanation): string[] {
  return endpoints.map((one) =>
    [idOf(one), one.probability.toFixed(1), one.reason?.by ?? "-"].join(" "),
  );
}

const ejected = (untilMs?: number) => ({
  ...failedHealth(
    untilMs === undefined ? "connect" : "errors",
    "5 requests in a row failed",
    NOW - 1_000,
  ),
  untilMs,
});

describe("explain names the reason why an endpoint gets no requests", () => {
  const good = () => new EndpointLoad(endpointNamed("good"));
  test.each([
    { by: "unhealthy", changes: { state: "unhealthy" }, why: /health probe/ },
    { by: "draining", changes: { state: "draining" }, why: /other endpoints can take/ },
    { by: "weight", changes: { weight: 0 }, why: /weight is 0/ },
    { by: "priority", changes: { priority: 1 }, why: /priority is 1/ },
  ] as const)("explain reports the reason $by for an excluded endpoint", ({ by, changes, why }) => {
    const other = new EndpointLoad(endpointNamed("other", changes));
    const found = explained([good(), other]);
    expect(linesOf(found)).toEqual(["good 1.0 -", `other 0.0 ${by}`]);
    expect(found.endpoints[1]?.reason?.why).toMatch(why);
  });

  test.each([
    { what: "time ends", ejection: ejected(NOW + 2_500), why: /in a row failed: .* in 2\.5 s/ },
    { what: "a connection ends", ejection: ejected(), why: /cannot connect to it: 5 requests/ },
  ])("explain gives the cause of an ejection, for an ejection that $what", ({ ejection, why }) => {
    const other = good();
    other.health = ejection;
    const found = explained([good(), other]);
    expect(linesOf(found)).toEqual(["good 1.0 -", "good 0.0 ejected"]);
    expect(found.endpoints[1]?.reason?.why).toMatch(why);
  });

  test("explain reports the reason subset for endpoints outside the agent's subset", () => {
    const found = explained(equalLoads(10), { subset: { size: 2, seed: 7 } });
    const used = found.endpoints.filter(({ probability }) => probability > 0);
    expect(used).toHaveLength(2);
    expect(found.endpoints.filter(({ reason }) => reason?.by === "subset")).toHaveLength(8);
  });

  test("an endpoint that the agent's settings forbid is excluded even if it is the only endpoint", () => {
    const refused: AvoidanceReason = { by: "unix-socket", why: "not allowed" };
    const objection = () => refused;
    expect(linesOf(explained([good()], { objection }))).toEqual(["good 0.0 unix-socket"]);
  });

  test("explain warns about an endpoint that lacks the configured port, but does not exclude it", () => {
    const missing: AvoidanceReason = { by: "port", why: "no such port" };
    const objection = ({ id }: { id: string }) => (id === "e0" ? missing : undefined);
    expect(linesOf(explained(equalLoads(2), { objection }))).toEqual(["e0 0.5 port", "e1 0.5 -"]);
  });
});

test("if all endpoints are draining, explain reports an ejected endpoint as ejected, not as draining", () => {
  const loads = ["a", "b"].map((id) => new EndpointLoad(endpointNamed(id, { state: "draining" })));
  const [, second] = loads;
  if (second !== undefined) second.health = ejected();
  expect(linesOf(explained(loads))).toEqual(["a 1.0 draining", "b 0.0 ejected"]);
});

test("explain shows an endpoint as ejected until a trial has succeeded", () => {
  const loads = equalLoads(2);
  const [first] = loads;
  if (first === undefined) throw new Error("a load was expected");
  first.health = ejected(NOW);
  expect(linesOf(explained(loads))).toEqual(["e0 0.0 ejected", "e1 1.0 -"]);
  expect(explained(loads).endpoints[0]?.reason?.why).toMatch(/when a trial request succeeds/);
});

describe.each(POLICY_NAMES)("explain with the policy %s", (policy) => {
  test("idle endpoints share requests by weight, except that round_robin ignores weights", () => {
    const { endpoints, picks } = explained(loadsWithWeights(100, 300, 0), { policy });
    const [light = 0, heavy = 0, none] = endpoints.map(({ probability }) => probability);
    expect(picks).toBeGreaterThanOrEqual(1_000);
    expect(light).toBeCloseTo(policy === "round_robin" ? 0.5 : 0.25, 1);
    expect(light + heavy).toBeCloseTo(1, 9);
    expect(none).toBe(0);
  });

  test("explain is deterministic and does not modify the endpoints", () => {
    const loads = equalLoads(3);
    for (const [i, load] of loads.entries()) {
      load.inFlight = i;
      load.owedTurns = i;
      load.report = { inFlight: i, idleMs: 10, errorRate: 0 };
      load.reportedAtMs = NOW - 10 * i;
    }
    const before = structuredClone(loads);
    const shares = () => explained(loads, { policy }).endpoints.map((one) => one.probability);
    expect(shares()).toEqual(shares());
    expect(structuredClone(loads)).toEqual(before);
  });
});

/** Returns the share of the first of two endpoints, after applying `change` to it. */
function firstShare(policy: PolicyName, change: (first: EndpointLoad) => void): number {
  const loads = equalLoads(2);
  for (const load of loads.slice(0, 1)) change(load);
  return explained(loads, { policy }).endpoints[0]?.probability ?? -1;
}

test.each(["least_request", "least_request_full_scan", "peak_ewma"] as const)(
  "%s avoids the endpoint with more requests in flight",
  (policy) => {
    const busy = (load: EndpointLoad) => Object.assign(load, { inFlight: 5 });
    expect(firstShare(policy, busy)).toBe(0);
  },
);

test("explain shows that the peak_ewma policy avoids a slow endpoint", () => {
  expect(
    firstShare("peak_ewma", (load) => Object.assign(load, { likelySpeed: 0.01 })),
  ).toBeLessThan(0.02);
});

test.each([
  { policy: "adaptive", scores: { reliability: 0.1 }, by: "errors" },
  { policy: "adaptive", scores: { likelySpeed: 0.1 }, by: "slow" },
  { policy: "least_request", scores: { likelySpeed: 0.1 }, by: undefined },
  { policy: "round_robin", scores: { reliability: 0.1 }, by: undefined },
] as const)(
  "explain says whether $policy avoids an endpoint with the scores $scores (reason: $by)",
  ({ policy, scores, by }) => {
    const loads = equalLoads(2).map((load, i) => (i === 0 ? Object.assign(load, scores) : load));
    const { endpoints } = explained(loads, { policy });
    expect(endpoints.map(({ reason }) => reason?.by)).toEqual([by, undefined]);
  },
);

test("the adaptive policy follows recent load reports, but ignores old reports", () => {
  const share = (ageMs: number, loads = equalLoads(20)) => {
    for (const [i, load] of loads.entries()) {
      load.report = { inFlight: i === 7 ? 0 : 30, idleMs: 10, errorRate: 0 };
      load.reportedAtMs = NOW - ageMs;
    }
    const { endpoints } = explained(loads, { policy: "adaptive" });
    return endpoints.find((one) => idOf(one) === "e7")?.probability ?? -1;
  };
  expect(share(100)).toBeGreaterThan(0.9);
  expect(share(5_000)).toBeLessThan(0.1);
});

test("explain returns the same endpoint for a key as the hashing policy does", () => {
  const loads = loadsWithWeights(100, 300, 200);
  const policy = new RendezvousPolicy();
  policy.update(loads);
  const keys = Array.from({ length: 200 }, (_, i) => `10.0.0.${i}`);
  const told = keys.map((key) => {
    const { endpoints } = explained(loads, { policy: "source_hash", key });
    return endpoints
      .filter(({ probability }) => probability === 1)
      .map(idOf)
      .join();
  });
  const picked = keys.map((key) => policy.pick(NOW, Math.random, hash32(key))?.endpoint.id);
  expect(told).toEqual(picked);
  expect(new Set(told)).toEqual(new Set(["e0", "e1", "e2"]));
});

test("explain rejects a key if the policy does not hash", () => {
  expect(() => explained(equalLoads(2), { policy: "adaptive", key: "10.0.0.1" })).toThrow(
    /key: the service is balanced by adaptive/,
  );
});

test("explain returns an empty list for a service without endpoints", () => {
  expect(explained([]).endpoints).toEqual([]);
  expect(explained([], { policy: "source_hash", key: "x" }).endpoints).toEqual([]);
});

describe("an agent with default settings", () => {
  const endpoints = [
    endpointNamed("a"),
    endpointNamed("b", { address: { kind: "unix", value: "/run/b.sock" } }),
  ];
  test.each([
    { wanted: "", policy: "adaptive" },
    { wanted: "of-the-future", policy: "adaptive" },
    { wanted: "round_robin?session=cookie:home", policy: "round_robin" },
  ])(
    "a new agent uses the policy $policy when the service specifies $wanted",
    ({ wanted, policy }) => {
      const found = explainNewAgent(endpoints, wanted, undefined);
      expect(found.balancing.policy).toBe(policy);
      expect(linesOf(found)).toEqual(["a 1.0 -", "b 0.0 unix-socket"]);
    },
  );
});
