import { expect, test } from "vitest";
import { drawScenarios, pairsOf } from "./scenarios.ts";

test.each([1, 2, 3])(
  "seed %d generates at least 60 failover scenarios that cover all factor pairs",
  (seed) => {
    const scenarios = drawScenarios(seed);
    expect(scenarios.length).toBeGreaterThanOrEqual(60);
    // Eight policies, five layouts, five failures and seven callers.
    expect(new Set(scenarios.flatMap(pairsOf)).size).toBe(8 * (5 + 5 + 7) + 5 * (5 + 7) + 5 * 7);
  },
);
