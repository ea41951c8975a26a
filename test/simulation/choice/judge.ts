import type { PlantedFault } from "../breaks.ts";
import { AMBIGUOUS_CLASSES } from "./ambiguity.ts";
import { drawArrivals } from "./arrivals.ts";
import {
  type Allowance,
  type Findings,
  findViolations,
  isHarmless,
  NO_ALLOWANCE,
  VIOLATIONS,
} from "./oracle.ts";
import { PLANTED_CHOICE_FAULTS } from "./planted.ts";
import { type Regret, regretOf } from "./regret.ts";
import { type ChoiceRun, runScenario } from "./run.ts";
import { drawScenario, type Scenario } from "./scenario.ts";

export interface ChoiceVerdict {
  readonly seed: number;
  readonly findings: Findings;
  /** Set for a real failure of all primaries beside a backup. */
  readonly regret: Regret | undefined;
  readonly ambiguousClasses: readonly string[];
  /** The finding that does not count, because it is within the allowance of an ambiguous scenario. */
  readonly excused: string | undefined;
}

export interface JudgedSeed {
  readonly verdict: ChoiceVerdict;
  readonly run: ChoiceRun;
  readonly baseline: ChoiceRun;
}

/** @param planted the name of a bug to inject */
export function judgeSeed(seed: number, planted = ""): Promise<JudgedSeed> {
  return judgeScenario(drawScenario(seed), PLANTED_CHOICE_FAULTS[planted]);
}

/** @param planted a bug to inject. The baseline runs without it. */
export async function judgeScenario(
  scenario: Scenario,
  planted?: PlantedFault,
): Promise<JudgedSeed> {
  const arrivals = drawArrivals(scenario);
  const baseline = await runScenario(scenario, arrivals, true);
  const undo = planted?.plant();
  const run = await runScenario(scenario, arrivals, false).finally(undo);
  return { verdict: verdictOn(scenario, run, baseline), run, baseline };
}

export function verdictOn(scenario: Scenario, run: ChoiceRun, baseline: ChoiceRun): ChoiceVerdict {
  const classes = Object.entries(AMBIGUOUS_CLASSES).flatMap(([name, costOf]) => {
    const cost = costOf(scenario, baseline.records);
    return cost === undefined ? [] : { name, cost };
  });
  const most = (kind: keyof Allowance): number =>
    Math.max(0, ...classes.map(({ cost }) => cost[kind] ?? 0));
  const allowance = {
    failed: most("failed"),
    displaced: most("displaced"),
    missed: most("missed"),
    regretted: most("regretted"),
  };
  const findings = findViolations(scenario, run, baseline, allowance);
  const strict =
    classes.length === 0 ? findings : findViolations(scenario, run, baseline, NO_ALLOWANCE);
  const excused = VIOLATIONS.map((kind) => (findings[kind] ? undefined : strict[kind])).find(
    Boolean,
  );
  return {
    seed: scenario.seed,
    findings,
    regret: isHarmless(scenario) ? undefined : regretOf(scenario, run.records),
    ambiguousClasses: classes.map(({ name }) => name),
    excused,
  };
}
