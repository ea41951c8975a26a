import { expect, test } from "vitest";
import { NEW_VERSIONS, simulateRollouts } from "./simulated-rollout.ts";

test("of 1,000 good versions, at most 1 % are rolled back, and nearly all are promoted in time [full]", () => {
  const { promoted = 0, "rolled-back": rolledBack = 0 } = simulateRollouts(
    1_000,
    NEW_VERSIONS.good,
  );
  expect(rolledBack).toBeLessThanOrEqual(10);
  expect(promoted).toBeGreaterThanOrEqual(980);
});

test.each(["errors", "slow"] as const)(
  "of 1,000 versions with the fault %s, at least 99 % are rolled back",
  (fault) => {
    expect(simulateRollouts(1_000, NEW_VERSIONS[fault])["rolled-back"]).toBeGreaterThanOrEqual(990);
  },
);

test("a version without requests is neither promoted nor rolled back", () => {
  expect(simulateRollouts(1_000, NEW_VERSIONS.silent)).toEqual({ observing: 1_000 });
});
