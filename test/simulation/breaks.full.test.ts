import { expect, test } from "vitest";
import { ALL_BREAKS, FEATURES, wholePlanOf } from "./features/all.ts";
import { run } from "./run.ts";

/** Most are found by the first few. */
const SEEDS = 1_000;

test.each(Object.entries(ALL_BREAKS))(
  "the planted fault %s is found",
  async (name, planted) => {
    const feature = FEATURES.find(({ breaks = {} }) => name in breaks);
    let found: string | undefined;
    for (let seed = 1; seed <= SEEDS && found === undefined; seed++) {
      if (feature?.isIn(seed) !== false)
        found = (await run(wholePlanOf(seed), { planted })).violation;
    }
    expect(found).toBeDefined();
  },
  600_000,
);
