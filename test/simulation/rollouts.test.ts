import { expect, test } from "vitest";
import { RELEASES, type ReleaseKind } from "./simulated-release.ts";
import { simulateRollout, simulateRollouts } from "./simulated-rollout.ts";

/** `npm run e2e -- rollout` runs 1,000 of each kind. */
const KINDS = (Object.keys(RELEASES) as ReleaseKind[]).filter(
  (kind) => RELEASES[kind].verdict !== undefined,
);

test.each(KINDS)("releases of the kind %s get the right verdict", (kind) => {
  expect(simulateRollouts(5, kind)).toEqual({ right: 5, wrong: 0, stalled: 0 });
});

test.each(KINDS)("of 50 releases of the kind %s, none gets the wrong verdict [full]", (kind) => {
  const { wrong, stalled } = simulateRollouts(50, kind);
  expect(wrong).toBe(0);
  // Where up to a third of all requests fail anyway, a slow service needs over an hour to rule out 3 points more.
  expect(stalled).toBeLessThanOrEqual(kind === "other_mix" ? 8 : 0);
});

test("too little traffic is neither promoted nor rolled back", () => {
  expect(simulateRollouts(100, "no_traffic")).toEqual({ right: 0, wrong: 0, stalled: 100 });
});

test.each(["stopped_traffic", "open_connections"] as const)(
  "releases of the kind %s get no verdict",
  (kind) => {
    expect(simulateRollouts(2, kind)).toEqual({ right: 0, wrong: 0, stalled: 2 });
  },
);

test.each(["one_fails", "one_slow"] as const)("the verdict on %s names the operation", (kind) => {
  for (let seed = 1; seed <= 5; seed++)
    expect(simulateRollout(seed, kind).reason).toMatch(
      /in (GET \/path-0|shop.v1.Orders\/Call0), .*\d/,
    );
});
