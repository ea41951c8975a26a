import * as fc from "fast-check";
import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { loadsWithWeights } from "../../../test/support/proxy/loads.ts";
import { WeightedRoundRobin } from "./weighted-round-robin.ts";

function pickIds(policy: WeightedRoundRobin, count: number, seed: number): string[] {
  const random = seededRandom(seed);
  return Array.from({ length: count }, () => policy.pick(0, random)?.endpoint.id ?? "none");
}

test("weighted round robin picks each endpoint as often as its weight in any run of picks as long as the total weight", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1, maxLength: 8 }),
      fc.nat(200),
      fc.integer(),
      (weights, offset, seed) => {
        const policy = new WeightedRoundRobin();
        policy.update(loadsWithWeights(...weights));
        const total = weights.reduce((sum, weight) => sum + weight, 0);
        const window = pickIds(policy, offset + total, seed).slice(offset);
        for (const [i, weight] of weights.entries()) {
          expect(window.filter((id) => id === `e${i}`).length).toBe(weight);
        }
      },
    ),
  );
});

test.each([1, 2, 3, 4, 5])(
  "with weights 5, 1, 1, the heavy endpoint is never picked five times in a row (seed %i)",
  (seed) => {
    const policy = new WeightedRoundRobin();
    policy.update(loadsWithWeights(5, 1, 1));
    expect(pickIds(policy, 70, seed).join("")).not.toContain("e0".repeat(5));
  },
);

test("weighted round robin applies a weight change immediately", () => {
  const loads = loadsWithWeights(1, 1_000);
  const policy = new WeightedRoundRobin();
  policy.update(loads);
  pickIds(policy, 10, 1);
  for (const load of loads) load.endpoint = { ...load.endpoint, weight: 1 };
  policy.update(loads);
  expect(pickIds(policy, 100, 1).filter((id) => id === "e0")).toHaveLength(50);
});

test("a low-weight endpoint gets its share of requests even if the endpoint list is updated constantly", () => {
  const loads = loadsWithWeights(9, 1);
  const policy = new WeightedRoundRobin();
  const random = seededRandom(2);
  const ids: string[] = [];
  for (let i = 0; i < 100; i++) {
    policy.update(loads);
    ids.push(policy.pick(0, random)?.endpoint.id ?? "none");
  }
  expect(ids.filter((id) => id === "e1").length).toBe(10);
});
