import { expect, test } from "vitest";
import { compareVersionSamples } from "./analysis.ts";
import { DEFAULT_SETTINGS } from "./rollout-spec.ts";

/** Builds samples. Each operation has a request count, a failure count and the latency half bucket of its successes. */
function version(operations: Record<string, readonly [number, number, number?]>) {
  return new Map(
    Object.entries(operations).map(([name, [requests, failed, half = 20]]) => {
      const latency = [...Array(half).fill(0), requests - failed];
      return [name, { requests, failed, latency }];
    }),
  );
}

test.each([
  [
    "repairs one that agents have ejected",
    { a: [2_000, 10], b: [200, 1] },
    { a: [30, 20], b: [4, 2] },
    "pass",
  ],
  ["has only a few good requests to compare with", { a: [2_000, 0] }, { a: [30, 0] }, "undecided"],
  [
    "gets more of a slow, failing operation",
    { a: [500, 0], b: [4_000, 800, 40] },
    { a: [9_000, 0], b: [1_000, 200, 40] },
    "pass",
  ],
  [
    "has too few requests of a frequent operation",
    { a: [900, 0], b: [20, 0] },
    { a: [900, 0], b: [100, 0] },
    "undecided",
  ],
  ["breaks a rare operation", { a: [5_000, 0], b: [6, 6] }, { a: [5_000, 0], b: [500, 0] }, "fail"],
  ["fails an operation of its own", { a: [5_000, 0], b: [60, 60] }, { a: [5_000, 0] }, "fail"],
] as const)(
  "the rollout analysis correctly judges a new version that %s",
  (_, fresh, old, kind) => {
    expect(
      compareVersionSamples(version(fresh), version(old), DEFAULT_SETTINGS, { needsEach: true })
        .kind,
    ).toBe(kind);
  },
);
