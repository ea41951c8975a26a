/** The modes of `npm run simulate` that find, store and replay the plans of the cluster simulation. */

import { replay, say } from "./explain.ts";
import { ALL_PLANTED_FAULTS, planWithFeatures } from "./features/all.ts";
import type { Scenario } from "./plan.ts";
import {
  describeHitRate,
  firstHit,
  generatedPlans,
  measureHitRate,
  seededPlans,
  seedRange,
} from "./search.ts";
import { storePlan } from "./store-plan.ts";
import { readPlanFile, readStoredPlan } from "./stored-plans.ts";

export interface PlanFlags {
  /** The name of a planted fault, or the empty string. */
  readonly break: string;
  /** The path of a plan, or the name of the fault whose stored plan is meant. */
  readonly plan?: string | undefined;
  readonly find: boolean;
  readonly store: boolean;
  readonly measure: boolean;
  readonly seed: number | undefined;
  readonly first: number;
  readonly seeds: number;
}

/**
 * @returns the exit code, or `undefined` if the flags do not form a command
 * @throws PlanError
 */
export async function runPlanCommand(flags: PlanFlags): Promise<number | undefined> {
  const modeCount = [flags.find, flags.store, flags.measure].filter(Boolean).length;
  const planted = ALL_PLANTED_FAULTS[flags.break];
  const scenario = scenarioOf(flags);
  if (modeCount === 0 && scenario !== undefined && (flags.seed !== undefined || !planted))
    return replay({ ...scenario, seed: flags.seed ?? flags.first }, flags.break);
  if (modeCount > 1 || planted === undefined) return undefined;
  if (flags.measure) {
    const rate = await measureHitRate(
      scenario ?? readStoredPlan(flags.break),
      planted,
      ({ hits, runs }) =>
        process.stderr.write(`So far, ${hits} of ${runs} seeds show the fault.\n`),
    );
    say(describeHitRate(rate));
    return rate.isReliable ? 0 : 1;
  }
  const seeds = seedRange(flags.seed ?? flags.first, flags.seeds);
  const plans = scenario ? seededPlans(scenario, seeds) : generatedPlans(flags.break, seeds);
  if (flags.store) return storePlan(flags.break, planted, plans);
  const hit = await firstHit(plans, planted);
  if (hit === undefined) {
    say(`No seed shows the intended violation of ${flags.break}.`);
    return 1;
  }
  if (!flags.find) return replay(hit, flags.break);
  process.stdout.write(`${hit.seed}\n`);
  return 0;
}

/** Returns the scenario that `--plan` names, or the one from which `--store --seed` starts. */
function scenarioOf({ plan, store, seed }: PlanFlags): Scenario | undefined {
  if (plan !== undefined)
    return Object.hasOwn(ALL_PLANTED_FAULTS, plan) ? readStoredPlan(plan) : readPlanFile(plan);
  return store && seed !== undefined ? planWithFeatures(seed) : undefined;
}
