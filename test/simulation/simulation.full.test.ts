import { expect, test } from "vitest";
import { ALL_FAULTS, planWithFeatures } from "./features/all.ts";
import { REGRESSION_SEEDS } from "./kept-seeds.ts";
import { generatePlan } from "./plan.ts";
import { runPlan, type SimRunResult } from "./run.ts";

/** Few enough seeds to run in seconds. `npm run simulate` runs more. */
const SEEDS = Array.from({ length: 10 }, (_, i) => 1_001 + i);

/** Regression seeds in which a wrong clock made a replica forget a removal. No seed in `SEEDS` boots with a wrong clock. */
const WRONG_CLOCK_SEEDS = [183, 368];

const results = new Map<number, SimRunResult>();

const runSeed = (seed: number) => runPlan(planWithFeatures(seed), { isTracing: true });

/** Lets tests share a run, which takes seconds. */
async function firstRunOf(seed: number): Promise<SimRunResult> {
  const result = results.get(seed) ?? (await runSeed(seed));
  results.set(seed, result);
  return result;
}

/** Seed 1003 includes the security feature, with its keys and signatures. */
test.each([183, 1_003])("simulation seed %d produces the same run each time", async (seed) => {
  const once = await firstRunOf(seed);
  expect(await runSeed(seed)).toEqual(once);
});

test("the simulation keeps all invariants under every kind of fault", async () => {
  const fired = new Set<string>();
  for (const seed of [...SEEDS, ...WRONG_CLOCK_SEEDS]) {
    const result = await firstRunOf(seed);
    expect(result, `npm run simulate -- --seed ${seed}`).toMatchObject({
      violation: undefined,
    });
    for (const [fault] of result.fired) fired.add(fault);
  }
  expect([...fired].sort()).toEqual([...ALL_FAULTS].sort());
});

test.each(REGRESSION_SEEDS)(
  "regression seed $seed violates no invariant (original bug: $found)",
  async ({ seed }) => {
    const plan = generatePlan(seed, 0, false);
    expect((await runPlan(plan)).violation).toBeUndefined();
  },
);

test.each([
  ["a repeated drain from a lagging replica does not bring an evicted instance back", 540596],
  ["an undrain with outdated content does not bring an evicted instance back", 1267716],
  ["concurrent changes at two replicas leave room for a deletion", 2303941],
  ["a Eureka client has time to renew after its partitioned replica crashes", 2883245],
  ["a repair uses storage that was added after it had failed", 762751],
])("%s", async (_, seed) => {
  expect((await runPlan(planWithFeatures(seed))).violation).toBeUndefined();
});
