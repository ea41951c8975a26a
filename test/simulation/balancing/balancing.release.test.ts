import { expect, test } from "vitest";
import { SimTimeline } from "../timeline.ts";
import { type SimPolicy, simulateBalancing } from "./fleet.ts";
import type { BalancingResults } from "./latencies.ts";
import { BALANCING_SCENARIOS } from "./scenarios.ts";
import { SharedCores } from "./shared-cores.ts";

const known = new Map<string, BalancingResults>();

/** Runs a small part of `npm run bench -- balancing`. The same seed gives the same results on every machine. */
function figuresOf(policy: SimPolicy, name: string): BalancingResults {
  const scenario = BALANCING_SCENARIOS[name];
  if (scenario === undefined) throw new Error(`no scenario ${name}`);
  const key = `${policy} ${name}`;
  return known.getOrInsertComputed(key, () =>
    simulateBalancing({ scenario, policy, utilisation: 0.8, seed: 7, measuredMs: 3_000 }),
  );
}

/** Pairs of scenarios that differ only in their load reports. The simple policies read no reports, so one run serves both. */
const SAME_FLEET_AS: Readonly<Record<string, string>> = {
  silent: "slow_fifth",
  half_silent: "slow_fifth",
  wrong_count: "wrong_unit",
  late: "wrong_unit",
};

function baselineOf(policy: "round_robin" | "least_request", name: string): BalancingResults {
  return figuresOf(policy, SAME_FLEET_AS[name] ?? name);
}

test("requests share a server's cores equally", () => {
  const timeline = new SimTimeline();
  const ends: string[] = [];
  const cores = new SharedCores(timeline, 1, 1);
  const run = (name: string, demandMs: number): (() => void) =>
    cores.run(demandMs, () => ends.push(`${name} ${timeline.nowMs}`));
  run("short", 10);
  run("long", 30);
  const cancel = run("cancelled", 100);
  // By then, each of the three requests has received 3 ms of CPU time.
  timeline.after(9, cancel);
  timeline.after(25, () => {
    cores.speed = 2;
  });
  timeline.runUntilSync(100);
  // Two requests share the core until 23 ms. Then "long" runs alone, at twice the speed from 25 ms on.
  expect(ends).toEqual(["short 23", "long 34"]);
});

test.each([
  "equal",
  "slow_fifth",
  "black_hole",
  "cold_restart",
  "silent",
  "half_silent",
  "masters_lost",
  "zones",
  "zone_lost",
])(
  "in the scenario %s, the adaptive policy is no worse than round_robin and least_request",
  (scenario) => {
    const adaptive = figuresOf("adaptive", scenario);
    for (const simple of ["round_robin", "least_request"] as const) {
      const other = baselineOf(simple, scenario);
      expect(adaptive.p99Ms).toBeLessThan(other.p99Ms * 1.03);
      expect(adaptive.errorsPercent).toBeLessThanOrEqual(other.errorsPercent + 0.02);
    }
  },
);

// Without zone awareness, two thirds of the requests would leave their zone.
test.each([
  { scenario: "zones", mostPercent: 25 },
  { scenario: "zone_lost", mostPercent: 40 },
])(
  "in the scenario $scenario, the adaptive policy sends few requests to other zones",
  ({ scenario, mostPercent }) => {
    expect(figuresOf("adaptive", scenario).awayPercent).toBeLessThan(mostPercent);
  },
);
/** A policy that trusted these load reports would have 1.6 to 3.6 times the latency of `least_request`. */
test.each(["wrong_unit", "wrong_count", "late"])(
  "in the scenario %s, the adaptive policy ignores misleading load reports",
  (scenario) => {
    const adaptive = figuresOf("adaptive", scenario);
    const simple = baselineOf("least_request", scenario);
    expect(adaptive.p99Ms).toBeLessThan(simple.p99Ms * 1.3);
    expect(adaptive.errorsPercent).toBeLessThanOrEqual(simple.errorsPercent + 0.02);
  },
);
