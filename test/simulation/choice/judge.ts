import { AMBIGUOUS_CLASSES } from "./ambiguity.ts";
import { drawArrivals } from "./arrivals.ts";
import { type Findings, findViolations } from "./oracle.ts";
import { PLANTED_CHOICE_FAULTS } from "./planted.ts";
import { type ChoiceRun, runScenario } from "./run.ts";
import { drawScenario } from "./scenario.ts";

export interface ChoiceVerdict {
  readonly seed: number;
  readonly findings: Findings;
  readonly ambiguousClasses: readonly string[];
  /** The finding that does not count, because the scenario is ambiguous. */
  readonly excused: string | undefined;
}

export interface JudgedSeed {
  readonly verdict: ChoiceVerdict;
  readonly run: ChoiceRun;
  readonly baseline: ChoiceRun;
}

/** @param planted the name of a bug to inject. The baseline runs without it. */
export async function judgeSeed(seed: number, planted = ""): Promise<JudgedSeed> {
  const scenario = drawScenario(seed);
  const arrivals = drawArrivals(scenario);
  const baseline = await runScenario(scenario, arrivals, true);
  const undo = PLANTED_CHOICE_FAULTS[planted]?.plant();
  const run = await runScenario(scenario, arrivals, false).finally(undo);
  const findings = findViolations(scenario, run, baseline);
  const classes = Object.entries(AMBIGUOUS_CLASSES).filter(([, { applies }]) =>
    applies(scenario, baseline.records),
  );
  let excused: string | undefined;
  for (const [, { excuses }] of classes) {
    excused ??= findings[excuses];
    findings[excuses] = undefined;
  }
  const ambiguousClasses = classes.map(([name]) => name);
  return { verdict: { seed, findings, ambiguousClasses, excused }, run, baseline };
}
