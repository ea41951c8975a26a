import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { EndpointLoad } from "../../src/balancing/core/endpoint-load.ts";
import { newPolicy } from "../../src/balancing/core/new-policy.ts";
import {
  type BalancingPolicy,
  POLICY_NAMES,
  type PolicyName,
} from "../../src/balancing/core/policy.ts";
import { mix32 } from "../../src/shared/core/hash.ts";
import type { Random } from "../../src/shared/core/random.ts";
import { seededRandom } from "../support/determinism/seeded-random.ts";
import { equalLoads, loadsWithWeights } from "../support/proxy/loads.ts";

/** Policies that give each endpoint a share proportional to its weight while nothing is in flight. */
const WEIGHTED: readonly PolicyName[] = [
  "random",
  "weighted_round_robin",
  "least_request",
  "least_request_full_scan",
  "peak_ewma",
  "adaptive",
  "source_hash",
];

function policyOver(name: PolicyName, candidates: readonly EndpointLoad[]): BalancingPolicy {
  const policy = newPolicy(name);
  policy.update(candidates);
  return policy;
}

/** Returns the ids picked for `count` requests, each from a different client and with none left in flight. */
function pickIds(policy: BalancingPolicy, count: number, random: Random): string[] {
  return Array.from({ length: count }, (_, i) => {
    return policy.pick(i, random, mix32(i))?.endpoint.id ?? "none";
  });
}

function countsOf(ids: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}

describe.each(POLICY_NAMES)("the %s policy", (name) => {
  test("a balancing policy picks no endpoint before its first update, or if it has no candidates", () => {
    expect(newPolicy(name).pick(0, seededRandom(1), 1)).toBeUndefined();
    expect(policyOver(name, []).pick(0, seededRandom(1), 1)).toBeUndefined();
  });

  test("a balancing policy picks only endpoints from its candidate list", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ weight: fc.nat(10_000), inFlight: fc.nat(5) }), { minLength: 1 }),
        fc.integer(),
        (shapes, seed) => {
          const loads = loadsWithWeights(...shapes.map(({ weight }) => weight));
          for (const [i, load] of loads.entries()) load.inFlight = shapes[i]?.inFlight ?? 0;
          const policy = policyOver(name, loads);
          const random = seededRandom(seed);
          for (let i = 0; i < 50; i++) expect(loads).toContain(policy.pick(i, random, mix32(i)));
        },
      ),
    );
  });

  test("a balancing policy never picks an endpoint with weight 0 while another has a positive weight", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(0, 0, 1, 100), { minLength: 2, maxLength: 12 }),
        fc.integer(),
        (weights, seed) => {
          fc.pre(weights.some((weight) => weight > 0));
          const ids = pickIds(
            policyOver(name, loadsWithWeights(...weights)),
            100,
            seededRandom(seed),
          );
          const zeros = weights.flatMap((weight, i) => (weight === 0 ? [`e${i}`] : []));
          expect(ids.filter((id) => zeros.includes(id))).toEqual([]);
        },
      ),
    );
  });

  test("a balancing policy uses all endpoints if every weight is 0", () => {
    const ids = pickIds(policyOver(name, loadsWithWeights(0, 0, 0)), 200, seededRandom(3));
    expect(new Set(ids)).toEqual(new Set(["e0", "e1", "e2"]));
  });

  test("a balancing policy makes the same picks for the same random seed", () => {
    const run = (seed: number): string[] =>
      pickIds(policyOver(name, loadsWithWeights(10, 20, 30, 40)), 200, seededRandom(seed));
    expect(run(42)).toEqual(run(42));
  });

  test("a balancing policy never picks an endpoint that an update has removed [full]", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uniqueArray(fc.nat(19), { maxLength: 20 }), { minLength: 1, maxLength: 8 }),
        fc.integer(),
        (subsets, seed) => {
          const all = loadsWithWeights(...Array.from({ length: 20 }, (_, i) => 10 + i));
          const policy = newPolicy(name);
          const random = seededRandom(seed);
          for (const subset of subsets) {
            const candidates = all.filter((_, i) => subset.includes(i));
            policy.update(candidates);
            for (let i = 0; i < 30; i++) {
              const picked = policy.pick(i, random, mix32(i));
              if (candidates.length === 0) expect(picked).toBeUndefined();
              else expect(candidates).toContain(picked);
            }
          }
        },
      ),
    );
  });

  test("a balancing policy ignores later mutations of the candidate list that it was given", () => {
    const candidates = equalLoads(4);
    const policy = policyOver(name, candidates);
    candidates.length = 0;
    expect(policy.pick(0, seededRandom(1), 1)).toBeDefined();
  });

  // Each count has a mean of 1,000 and a standard deviation of at most 30. The tolerance is five deviations.
  test("a balancing policy gives equal traffic shares to endpoints of equal weight", () => {
    const counts = countsOf(pickIds(policyOver(name, equalLoads(10)), 10_000, seededRandom(7)));
    expect(counts.size).toBe(10);
    for (const count of counts.values()) expect(Math.abs(count - 1_000)).toBeLessThan(150);
  });

  test("balancing policies that start together do not all pick the same endpoint first", () => {
    const first = Array.from({ length: 64 }, (_, seed) => {
      return policyOver(name, equalLoads(4)).pick(0, seededRandom(seed), mix32(seed))?.endpoint.id;
    });
    // Each endpoint gets 16 of the 64 picks on average. Only require that every endpoint is picked.
    expect(new Set(first).size).toBe(4);
  });
});

describe.each(WEIGHTED)("the %s policy with weights", (name) => {
  // The largest standard deviation of the expected counts is 69. The tolerance is five deviations.
  test("a balancing policy picks idle endpoints in proportion to their weights", () => {
    const policy = policyOver(name, loadsWithWeights(10, 20, 30, 40));
    const counts = countsOf(pickIds(policy, 20_000, seededRandom(11)));
    for (const [i, expected] of [2_000, 4_000, 6_000, 8_000].entries()) {
      expect(Math.abs((counts.get(`e${i}`) ?? 0) - expected)).toBeLessThan(350);
    }
  });

  test("a balancing policy follows the new weights after an update", () => {
    const loads = loadsWithWeights(50, 50);
    const policy = policyOver(name, loads);
    for (const load of loads) {
      const weight = load.endpoint.id === "e0" ? 90 : 10;
      load.endpoint = { ...load.endpoint, weight };
    }
    policy.update(loads);
    const counts = countsOf(pickIds(policy, 10_000, seededRandom(5)));
    // The standard deviation is 30, and the tolerance is five deviations.
    expect(Math.abs((counts.get("e0") ?? 0) - 9_000)).toBeLessThan(150);
  });
});

describe.each(["least_request", "least_request_full_scan", "peak_ewma"] as const)(
  "the %s policy under load",
  (name) => {
    test("of two endpoints, a load-aware policy always picks the one with fewer requests in flight", async () => {
      await fc.assert(
        fc.property(fc.nat(100), fc.nat(100), fc.integer(), (inFlightA, inFlightB, seed) => {
          fc.pre(inFlightA !== inFlightB);
          const loads = equalLoads(2);
          for (const [i, load] of loads.entries()) load.inFlight = i === 0 ? inFlightA : inFlightB;
          const ids = pickIds(policyOver(name, loads), 20, seededRandom(seed));
          expect(new Set(ids)).toEqual(new Set([inFlightA < inFlightB ? "e0" : "e1"]));
        }),
      );
    });

    // The policy compares two distinct endpoints. If both could be the same, it would sometimes pick the busiest.
    test("a load-aware balancing policy never picks the busiest endpoint", () => {
      const loads = loadsWithWeights(100, 200, 300, 300);
      for (const load of loads) load.inFlight = load.endpoint.id === "e0" ? 1_000 : 1;
      const ids = pickIds(policyOver(name, loads), 5_000, seededRandom(9));
      expect(ids).not.toContain("e0");
    });

    test("a load-aware policy keeps in-flight requests proportional to weights", () => {
      const loads = loadsWithWeights(100, 300);
      const policy = policyOver(name, loads);
      const random = seededRandom(13);
      for (let i = 0; i < 40; i++) {
        const load = policy.pick(0, random, i);
        if (load !== undefined) load.inFlight += 1;
      }
      // The ideal split is 10 and 30. The last few picks may deviate.
      expect(Math.abs((loads[0]?.inFlight ?? 0) - 10)).toBeLessThanOrEqual(2);
    });
  },
);
