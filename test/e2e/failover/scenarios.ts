/** Generates the failover scenarios, with pairwise coverage of the factors. */
import { POLICY_NAMES, type PolicyName } from "../../../src/balancing/core/policy.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { INSTANCE_FAULTS, type InstanceFault } from "../../support/proxy/faultable-instance.ts";

/** Instance counts per layout. `failing` counts primaries; backups have priority 1; fallbacks are another service. */
export const INSTANCE_LAYOUTS = {
  two: { primaries: 2, failing: 1, backups: 0, fallbacks: 0 },
  ten: { primaries: 10, failing: 3, backups: 0, fallbacks: 0 },
  "one-primary": { primaries: 1, failing: 1, backups: 1, fallbacks: 0 },
  "three-primaries": { primaries: 3, failing: 3, backups: 1, fallbacks: 0 },
  fallback: { primaries: 5, failing: 5, backups: 0, fallbacks: 1 },
} as const;

/** `recovers` injects a random fault and clears it early. */
const FAILURES = [...INSTANCE_FAULTS, "recovers"] as const;

/** The protocols that are tested for each kind of caller. */
export const PROTOCOLS_BY_CALLER = {
  "agent-http1": ["http1"],
  "agent-grpc": ["grpc"],
  "agent-tcp": ["tcp"],
  workers: ["http1", "tcp"],
  gateway: ["http1"],
  library: ["http1", "grpc"],
  mtls: ["http1", "grpc", "tcp"],
} as const;

const MIN_SCENARIOS = 60;

/** The number of random candidates per scenario. With more, fewer scenarios cover all factor pairs. */
const DRAWS = 200;

export type CallerKind = keyof typeof PROTOCOLS_BY_CALLER;
export type CallerProtocol = (typeof PROTOCOLS_BY_CALLER)[CallerKind][number];

export interface FactorCombination {
  readonly policy: PolicyName;
  readonly layout: keyof typeof INSTANCE_LAYOUTS;
  readonly failure: (typeof FAILURES)[number];
  readonly caller: CallerKind;
}

export interface FailoverScenario extends FactorCombination {
  readonly service: string;
  readonly fault: InstanceFault;
  readonly protocol: CallerProtocol;
}

const FACTORS = {
  policy: POLICY_NAMES,
  layout: Object.keys(INSTANCE_LAYOUTS) as FactorCombination["layout"][],
  failure: FAILURES,
  caller: Object.keys(PROTOCOLS_BY_CALLER) as CallerKind[],
};

const SIZES = Object.values(FACTORS).map(({ length }) => length);

/** The number of pairs of values from two different factors. */
export const FACTOR_PAIR_COUNT = SIZES.flatMap((a, i) =>
  SIZES.slice(i + 1).map((b) => a * b),
).reduce((sum, count) => sum + count);

export function factorPairsOf({ policy, layout, failure, caller }: FactorCombination): string[] {
  const values = [policy, layout, failure, caller];
  return values.flatMap((a, i) => values.slice(i + 1).map((b) => `${a} ${b}`));
}

/** Generates scenarios that cover all factor pairs. The first ones cover the most pairs, so small runs use those. */
export function generateScenarios(seed: number): FailoverScenario[] {
  const random = seededRandom(seed);
  const oneOf = <T>(values: readonly T[]): T => values[Math.floor(random() * values.length)] as T;
  const covered = new Set<string>();
  const newPairs = (one: FactorCombination): number =>
    factorPairsOf(one).filter((pair) => !covered.has(pair)).length;
  const scenarios: FailoverScenario[] = [];
  while (covered.size < FACTOR_PAIR_COUNT || scenarios.length < MIN_SCENARIOS) {
    const caller = FACTORS.caller[scenarios.length % FACTORS.caller.length] ?? "gateway";
    const best = Array.from({ length: DRAWS }, () => ({
      policy: oneOf(FACTORS.policy),
      layout: oneOf(FACTORS.layout),
      failure: oneOf(FACTORS.failure),
      caller,
    })).reduce((a, b) => (newPairs(b) > newPairs(a) ? b : a));
    for (const pair of factorPairsOf(best)) covered.add(pair);
    scenarios.push({
      ...best,
      service: `s${scenarios.length}`,
      fault: best.failure === "recovers" ? oneOf(INSTANCE_FAULTS) : best.failure,
      protocol: oneOf<CallerProtocol>(PROTOCOLS_BY_CALLER[caller]),
    });
  }
  return scenarios;
}

export function describeScenario(scenario: FailoverScenario): string {
  const { service, policy, layout, failure, fault, caller, protocol } = scenario;
  const what = failure === fault ? fault : `${fault} and ${failure}`;
  return `${service} (${policy}, ${layout}, ${what}, ${caller} with ${protocol})`;
}
