import { expect, test } from "vitest";
import { generateHarmlessScenarios } from "./scenarios.ts";

test.each([1, 2, 3])(
  "seed %d generates 36 different harmless scenarios that cover all callers",
  (seed) => {
    const scenarios = generateHarmlessScenarios(seed, false);
    const callers = scenarios.map(({ caller, protocol }) => `${caller} ${protocol}`);
    expect(new Set(callers).size).toBe(11);
    expect(
      new Set(scenarios.map(({ condition }, i) => `${condition.name} ${callers[i]}`)).size,
    ).toBe(36);
  },
);
