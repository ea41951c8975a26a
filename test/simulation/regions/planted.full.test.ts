import { expect, test } from "vitest";
import { PLANTED_REGION_FAULTS } from "./planted.ts";
import { runRegions } from "./run.ts";

const MAX_SEEDS = 100;

test.each(Object.entries(PLANTED_REGION_FAULTS))(
  "the checks find the injected bug %s",
  async (_, planted) => {
    let found: number | undefined;
    for (let seed = 1; seed <= MAX_SEEDS && found !== planted.guarantee; seed++)
      found = (await runRegions(seed, planted)).violation?.guarantee;
    expect(found).toBe(planted.guarantee);
  },
);

test("a seed determines the whole run", async () => {
  expect((await runRegions(5)).trace).toEqual((await runRegions(5)).trace);
});
