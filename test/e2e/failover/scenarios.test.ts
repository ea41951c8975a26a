import { expect, test } from "vitest";
import { factorPairsOf, generateScenarios } from "./scenarios.ts";

test.each([1, 2, 3])(
  "seed %d generates at least 60 failover scenarios that cover all factor pairs",
  (seed) => {
    const scenarios = generateScenarios(seed);
    expect(scenarios.length).toBeGreaterThanOrEqual(60);
    // The factors have 8 (policy), 5 (layout), 5 (failure) and 7 (caller) values.
    expect(new Set(scenarios.flatMap(factorPairsOf)).size).toBe(
      8 * (5 + 5 + 7) + 5 * (5 + 7) + 5 * 7,
    );
  },
);
