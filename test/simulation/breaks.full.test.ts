import { expect, test } from "vitest";
import { ALL_PLANTED_FAULTS, planWithFeatures, SIM_FEATURES } from "./features/all.ts";
import { runPlan } from "./run.ts";

/** The seeds to search. The first few seeds find most planted faults. */
const SEEDS = Array.from({ length: 1_000 }, (_, i) => i + 1);

/** Per fault, the seeds to try first to avoid a long search. If a seed stops working, the search finds another. */
const LIKELY_SEEDS: Readonly<Record<string, readonly number[]>> = {
  "clock-forgets": [43],
  "delay-as-offset": [121],
  "epoch-swap": [13],
  "return-as-newest": [181],
  "token-date": [141],
};

test.each(Object.entries(ALL_PLANTED_FAULTS))(
  "the simulation detects the planted fault %s",
  async (name, planted) => {
    const feature = SIM_FEATURES.find(({ breaks = {} }) => name in breaks);
    let found: string | undefined;
    for (const seed of [...(LIKELY_SEEDS[name] ?? []), ...SEEDS]) {
      if (found !== undefined) break;
      if (feature?.isIn(seed) !== false)
        found = (await runPlan(planWithFeatures(seed), { planted })).violation;
    }
    expect(found).toBeDefined();
  },
  600_000,
);
