/** Searches ranges of seeds for a plan with some content, or for a run that shows a planted fault. */

import type { DetectableFault } from "./breaks.ts";
import { planWithFeatures, SIM_FEATURES } from "./features/all.ts";
import type { Scenario, SimPlan } from "./plan.ts";
import { runPlan } from "./run.ts";

/**
 * The number of seeds over which a test searches with a stored plan. A plan that shows its fault in 3.5 % of all seeds
 * misses in all of them with a probability below one in a million.
 */
export const SEARCHED_SEEDS = 400;

/** A plan is reliable if it has this many hits in the sample. At a rate of 3.5 %, one plan in 1,000 would pass. */
const NEEDED_HITS = 8;

/** The sample lies outside the usual ranges, so that the seeds for which a plan was shrunk do not flatter it. */
const SAMPLE = { first: 1_000_000_001, count: 60 };

/** How often a scenario shows a planted fault. */
export interface HitRate {
  readonly hits: number;
  readonly runs: number;
  readonly isReliable: boolean;
}

export function* seedRange(first: number, count: number): Generator<number> {
  for (let seed = first; seed < first + count; seed++) yield seed;
}

/** Yields the generated plans of those seeds that enable the feature of the named fault. */
export function* generatedPlans(name: string, seeds: Iterable<number>): Generator<SimPlan> {
  const feature = SIM_FEATURES.find(({ breaks = {} }) => name in breaks);
  for (const seed of seeds) if (feature?.isIn(seed) !== false) yield planWithFeatures(seed);
}

/** Returns the plan of the first seed from `first` on that has the wanted content. */
export function firstGeneratedPlan(first: number, isWanted: (plan: SimPlan) => boolean): SimPlan {
  for (const seed of seedRange(first, SEARCHED_SEEDS)) {
    const plan = planWithFeatures(seed);
    if (isWanted(plan)) return plan;
  }
  throw new Error(`None of the ${SEARCHED_SEEDS} seeds from ${first} generates the wanted plan.`);
}

/** Yields the same scenario with each seed. */
export function* seededPlans(scenario: Scenario, seeds: Iterable<number>): Generator<SimPlan> {
  for (const seed of seeds) yield { ...scenario, seed };
}

/** Yields the plans in which the fault causes its intended violation. */
export async function* findHits(
  plans: Iterable<SimPlan>,
  planted: DetectableFault,
): AsyncGenerator<SimPlan, undefined> {
  for (const plan of plans) {
    const { violation } = await runPlan(plan, { planted });
    if (violation !== undefined && planted.violation.test(violation)) yield plan;
  }
}

export async function firstHit(
  plans: Iterable<SimPlan>,
  planted: DetectableFault,
): Promise<SimPlan | undefined> {
  return (await findHits(plans, planted).next()).value;
}

/** Runs the sample until the scenario has enough hits. */
export async function measureHitRate(
  scenario: Scenario,
  planted: DetectableFault,
  onHit?: (soFar: HitRate) => void,
): Promise<HitRate> {
  const plans = seededPlans(scenario, seedRange(SAMPLE.first, SAMPLE.count));
  let hits = 0;
  for await (const { seed } of findHits(plans, planted)) {
    const runs = seed - SAMPLE.first + 1;
    if (++hits === NEEDED_HITS) return { hits, runs, isReliable: true };
    onHit?.({ hits, runs, isReliable: false });
  }
  return { hits, runs: SAMPLE.count, isReliable: false };
}

export function describeHitRate({ hits, runs, isReliable }: HitRate): string {
  const verdict = isReliable ? "" : ` A stored plan needs ${NEEDED_HITS}.`;
  return `The plan shows the fault in ${hits} of ${runs} seeds.${verdict}`;
}
