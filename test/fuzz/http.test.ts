import { expect, test } from "vitest";
import { seededRandom } from "../support/determinism/seeded-random.ts";
import { fuzzHttp, newReport } from "./http.ts";

test("the agent and Node's parser read changed messages alike, but for the listed rules", () => {
  const report = newReport();
  fuzzHttp(report, seededRandom(11), 50_000);
  expect(report).toMatchObject({ cases: 50_000, crashes: 0, differences: 0, examples: [] });
  // Rules that nothing meets would hide what they once explained.
  expect(report.byRule.size).toBeGreaterThan(10);
});
