import { expect, test } from "vitest";
import { seededRandom } from "../support/determinism/seeded-random.ts";
import { emptyFuzzReport, fuzzHttp } from "./http.ts";

test("the agent and Node parse mutated HTTP messages identically, except for known differences", () => {
  const report = emptyFuzzReport();
  fuzzHttp(report, seededRandom(11), 50_000);
  expect(report).toMatchObject({ cases: 50_000, crashes: 0, differences: 0, examples: [] });
  // The inputs must still trigger the listed rules: an unused rule could hide a real difference.
  expect(report.byRule.size).toBeGreaterThan(10);
});
