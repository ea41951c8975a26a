import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { POLICY_NAMES, type PolicyName } from "../../balancing/core/policy.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { InvariantError } from "../../shared/core/invariant.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { type ServiceSettings, UpstreamService } from "./upstream-service.ts";

const SETTINGS: ServiceSettings = {
  policy: "round_robin",
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 15_000,
  idleTimeoutMs: 300_000,
  retryAttempts: 2,
  maxConnectionsPerEndpoint: 256,
};

function serviceWith(endpoints: readonly Endpoint[], policy: PolicyName = "round_robin") {
  const service = new UpstreamService(serviceKey("default", "orders"), { ...SETTINGS, policy });
  service.update(endpoints);
  return service;
}

/** Picks an endpoint and begins an attempt. Throws if the service has no usable endpoint. */
function beginOne(service: UpstreamService, nowMs = 0): EndpointLoad {
  const load = service.pick(nowMs, seededRandom(1), 7, []);
  if (load === undefined) throw new Error(service.whyEmpty());
  service.begin(load, nowMs);
  return load;
}

const a = endpointNamed("a");
const b = endpointNamed("b");

describe("endpoint load state across updates", () => {
  test("an endpoint update keeps the load statistics of exactly the endpoints that remain", async () => {
    const lists = fc.array(fc.shuffledSubarray([..."abcdef"].map((id) => endpointNamed(id))));
    await fc.assert(
      fc.property(lists, (updates) => {
        const service = serviceWith([]);
        for (const endpoints of updates) {
          const before = [...service.loads];
          service.update(endpoints);
          const after = [...service.loads];
          expect(after.map(({ endpoint }) => endpoint)).toEqual(endpoints);
          for (const load of before)
            expect(after.includes(load)).toBe(endpoints.includes(load.endpoint));
        }
      }),
    );
  });

  test("an endpoint keeps its load statistics when its weight changes", () => {
    const service = serviceWith([a]);
    const load = beginOne(service);
    service.update([{ ...a, weight: 7 }, b]);
    expect([...service.loads][0]).toBe(load);
    expect(load.endpoint.weight).toBe(7);
    expect(load.inFlight).toBe(1);
  });

  test("an endpoint's new process starts with empty load statistics", () => {
    const service = serviceWith([a]);
    const former = beginOne(service);
    service.update([endpointNamed("a", { registrationId: "a-run-2" })]);
    expect(service.inFlightOf("a", "a-run-1")).toBe(1);
    expect(service.inFlightOf("a", "a-run-2")).toBe(0);
    expect(service.pick(0, seededRandom(1), 7, [])).not.toBe(former);
    service.end(former, "success", 0, 5);
    expect(service.inFlightOf("a", "a-run-1")).toBe(0);
    expect([...service.retired]).toEqual([]);
  });

  test("an endpoint that is removed and added again keeps its count of requests in flight", () => {
    const service = serviceWith([a, b]);
    const load = beginOne(service);
    const { endpoint } = load;
    service.update([a, b].filter(({ id }) => id !== endpoint.id));
    expect([...service.retired]).toEqual([load]);
    service.update([a, b]);
    expect([...service.retired]).toEqual([]);
    expect([...service.loads]).toContain(load);
    expect(service.inFlightOf(endpoint.id, endpoint.registrationId)).toBe(1);
  });

  test("the load statistics of an idle endpoint are dropped when the endpoint is removed", () => {
    const service = serviceWith([a, b]);
    service.update([b]);
    expect([...service.retired]).toEqual([]);
    expect(service.endpointCount).toBe(1);
    expect(service.inFlightOf("a", a.registrationId)).toBe(0);
  });

  test("each attempt is counted exactly once, even if the endpoints change meanwhile", async () => {
    const subsets = fc.uniqueArray(fc.nat(4), { maxLength: 5 });
    const steps = fc.array(
      fc.oneof(
        fc.record({ kind: fc.constant("update" as const), subset: subsets, run: fc.nat(1) }),
        fc.record({ kind: fc.constant("begin" as const) }),
        fc.record({ kind: fc.constant("end" as const), index: fc.nat() }),
      ),
      { maxLength: 60 },
    );
    await fc.assert(
      fc.property(steps, fc.constantFrom(...POLICY_NAMES), (script, policy) => {
        const service = serviceWith([a, b], policy);
        const open: EndpointLoad[] = [];
        for (const step of script) {
          if (step.kind === "update") {
            const registrationId = `run-${step.run}`;
            service.update(step.subset.map((i) => endpointNamed(`e${i}`, { registrationId })));
          } else if (step.kind === "begin") {
            const load = service.pick(0, seededRandom(1), open.length, []);
            if (load === undefined) continue;
            service.begin(load, 0);
            open.push(load);
          } else {
            const [load] = open.splice(step.index % Math.max(1, open.length), 1);
            if (load !== undefined) service.end(load, "success", 0, 1);
          }
          const counted = new Set([...service.loads, ...service.retired]);
          let inFlight = 0;
          for (const load of counted) inFlight += load.inFlight;
          expect(inFlight).toBe(open.length);
          expect(service.stats.inFlight).toBe(open.length);
          for (const { endpoint } of open) {
            const ofThis = open.filter((other) => other.endpoint === endpoint).length;
            expect(service.inFlightOf(endpoint.id, endpoint.registrationId)).toBe(ofThis);
          }
        }
      }),
    );
  });
});

test.each<{ policy: PolicyName; used: number }>([
  { policy: "adaptive", used: 12 },
  { policy: "source_hash", used: 30 },
])(
  "with a subset size of 12, the policy $policy uses $used of 30 endpoints",
  ({ policy, used }) => {
    const subset = { size: 12, seed: 5 };
    const settings = { ...SETTINGS, policy, subset };
    const service = new UpstreamService(serviceKey("default", "orders"), settings);
    service.update(Array.from({ length: 30 }, (_, i) => endpointNamed(`e${i}`)));
    expect(service.candidates).toHaveLength(used);
  },
);

describe("idle notifications", () => {
  function idleReports(service: UpstreamService): string[] {
    const reports: string[] = [];
    service.onIdle(({ id, registrationId }) => reports.push(`${id} ${registrationId}`));
    return reports;
  }

  test("a draining endpoint causes an idle notification when its last request ends", () => {
    const service = serviceWith([a]);
    const reports = idleReports(service);
    const first = beginOne(service);
    const second = beginOne(service);
    service.update([{ ...a, state: "draining" }, b]);
    service.end(first, "success", 0, 1);
    expect(reports).toEqual([]);
    service.end(second, "failure", 0, 1);
    expect(reports).toEqual(["a a-run-1"]);
  });

  test("a removed endpoint is reported idle when its last request ends", () => {
    const service = serviceWith([a]);
    const reports = idleReports(service);
    const load = beginOne(service);
    service.update([]);
    service.end(load, "cancelled", 0, 1);
    expect(reports).toEqual(["a a-run-1"]);
  });

  test("an endpoint that is not draining causes no idle notification when its last request ends", () => {
    const service = serviceWith([a]);
    const reports = idleReports(service);
    service.end(beginOne(service), "success", 0, 1);
    expect(reports).toEqual([]);
  });
});

describe("endpoint selection for retries", () => {
  test.each(POLICY_NAMES)(
    "with the policy %s, a retry never repeats an endpoint while another is untried",
    async (policy) => {
      await fc.assert(
        fc.property(fc.integer({ min: 1, max: 8 }), fc.integer(), (count, seed) => {
          const ids = Array.from({ length: count }, (_, i) => `e${i}`);
          const service = serviceWith(
            ids.map((id, i) => endpointNamed(id, { weight: 10 ** (i % 4) })),
            policy,
          );
          const random = seededRandom(seed);
          const tried: EndpointLoad[] = [];
          for (let i = 0; i < count; i++) {
            const load = service.pick(0, random, seed, tried);
            if (load !== undefined) tried.push(load);
          }
          expect(new Set(tried).size).toBe(count);
          // After all endpoints were tried, a further attempt must still get one of them.
          expect(tried).toContain(service.pick(0, random, seed, tried));
        }),
      );
    },
  );

  test("a retry goes to a backup when every master was tried", () => {
    const backup = endpointNamed("backup", { priority: 1 });
    const service = serviceWith([a, backup]);
    const first = beginOne(service);
    expect(first.endpoint.id).toBe("a");
    expect(service.pick(0, seededRandom(1), 7, [first])?.endpoint.id).toBe("backup");
  });

  test("a retry does not go to a draining or unhealthy endpoint", () => {
    const service = serviceWith([
      a,
      endpointNamed("d", { state: "draining" }),
      endpointNamed("u", { state: "unhealthy" }),
    ]);
    const first = beginOne(service);
    expect(service.pick(0, seededRandom(1), 7, [first])).toBe(first);
  });

  test("a retry picks a draining endpoint that it has not tried, even if that endpoint is busier", () => {
    const service = serviceWith(
      ["d1", "d2"].map((id) => endpointNamed(id, { state: "draining" })),
      "least_request",
    );
    const [first, second] = service.candidates;
    if (first === undefined || second === undefined) throw new Error("two candidates expected");
    second.inFlight = 5;
    expect(service.pick(0, seededRandom(1), 7, [first])).toBe(second);
  });

  test("retries use the retry budget from the service's settings", () => {
    const retryBudget = { percent: 0, minPerSecond: 0, ttlMs: 10_000 };
    const service = new UpstreamService(serviceKey("default", "x"), { ...SETTINGS, retryBudget });
    expect(service.retryBudget.tryWithdraw(0)).toBe(false);
    expect(serviceWith([]).retryBudget.tryWithdraw(0)).toBe(true);
  });
});

describe("latency average", () => {
  function averageAfter(outcome: "success" | "failure" | "cancelled", latencyMs: number): number {
    const service = serviceWith([a], "peak_ewma");
    const known = beginOne(service);
    service.end(known, "success", 0, 100);
    const load = beginOne(service, 100);
    service.end(load, outcome, 100, 100 + latencyMs);
    return load.ewmaMs;
  }

  test("a slow success and a slow cancellation raise the latency average", () => {
    expect(averageAfter("success", 300)).toBeCloseTo(200, -1);
    expect(averageAfter("cancelled", 300)).toBeCloseTo(200, -1);
  });

  test("fast failures and cancellations do not change the latency average", () => {
    expect(averageAfter("failure", 1)).toBe(100);
    expect(averageAfter("cancelled", 1)).toBe(100);
  });
});

test("ending an attempt twice is an invariant violation", () => {
  const service = serviceWith([a]);
  const load = beginOne(service);
  service.end(load, "success", 0, 1);
  expect(() => service.end(load, "success", 0, 1)).toThrow(InvariantError);
});

test("changing the balancing policy keeps each endpoint's load statistics", () => {
  const service = serviceWith([a, b]);
  const busy = beginOne(service);
  service.setSettings({ ...SETTINGS, policy: "least_request" });
  expect(service.settings.policy).toBe("least_request");
  for (let seed = 0; seed < 20; seed++) {
    expect(service.pick(0, seededRandom(seed), 7, [])).not.toBe(busy);
  }
});

test.each([
  { endpoints: [], says: /default\/orders has no endpoints: no instance is registered/ },
  {
    endpoints: [
      endpointNamed("x", { state: "unhealthy" }),
      endpointNamed("y", { state: "unhealthy" }),
    ],
    says: /no endpoint of default\/orders can take requests \(2 unhealthy\)/,
  },
])("whyEmpty explains why no endpoint can be picked: $says", ({ endpoints, says }) => {
  const service = serviceWith(endpoints);
  expect(service.pick(0, seededRandom(1), 7, [])).toBeUndefined();
  expect(service.whyEmpty()).toMatch(says);
});

test("an endpoint at a forbidden unix socket gets neither requests nor retries", () => {
  const address = { kind: "unix", value: "/run/private.sock" } as const;
  const stranger = endpointNamed("stranger", { address });
  const service = serviceWith([stranger]);
  expect(service.pick(0, seededRandom(1), 7, [])).toBeUndefined();
  expect(service.targetOf(stranger, "grpc")).toBeUndefined();
  expect(service.whyEmpty()).toMatch(/endpoint stranger .*\/run\/private.sock, .* unixSockets/);
  service.update([stranger, a]);
  const only = beginOne(service);
  expect(only.endpoint).toBe(a);
  expect(service.pick(0, seededRandom(1), 7, [only])).toBe(only);
});

test("whyEmpty lists the existing ports when the configured port is missing", () => {
  const service = new UpstreamService(serviceKey("default", "orders"), {
    ...SETTINGS,
    port: "api",
  });
  service.update([a]);
  expect(service.targetOf(a, "http")).toBeUndefined();
  expect(service.whyEmpty()).toBe(
    'endpoint a of default/orders has no port "api", only: http; correct the service\'s port in the settings',
  );
});
