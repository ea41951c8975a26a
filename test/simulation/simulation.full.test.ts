import { expect, test } from "vitest";
import { ALL_FAULTS, wholePlanOf } from "./features/all.ts";
import { KEPT_SEEDS } from "./kept-seeds.ts";
import { planOf } from "./plan.ts";
import { run } from "./run.ts";

/** A few seconds; `npm run simulate` runs as many as one has time for. */
const SEEDS = Array.from({ length: 10 }, (_, i) => 1_001 + i);

/** A wrong clock once made these seeds forget a removal. No other seed here boots with a wrong clock. */
const WRONG_CLOCK_SEEDS = [183, 368];

/** The second one has keys and signatures. */
test.each([3, 19])("seed %d gives the same run each time", async (seed) => {
  const [once, again] = [
    await run(wholePlanOf(seed), { isTracing: true }),
    await run(wholePlanOf(seed), { isTracing: true }),
  ];
  expect(again).toEqual(once);
});

test("no seed breaks an invariant, and every kind of fault happens", async () => {
  const fired = new Set<string>();
  for (const seed of [...SEEDS, ...WRONG_CLOCK_SEEDS]) {
    const result = await run(wholePlanOf(seed));
    expect(result, `npm run simulate -- --seed ${seed}`).toMatchObject({
      violation: undefined,
    });
    for (const [fault] of result.fired) fired.add(fault);
  }
  expect([...fired].sort()).toEqual([...ALL_FAULTS].sort());
});

test.each(KEPT_SEEDS)("seed $seed, which found that $found, is well", async ({ seed }) => {
  const plan = planOf(seed, 0, false);
  expect((await run(plan)).violation).toBeUndefined();
});
