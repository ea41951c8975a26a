import type { PlantedFault } from "./breaks.ts";
import type { Scenario } from "./plan.ts";
import {
  suffixOf,
  withDelaysUpTo,
  withoutFeatures,
  withoutSteps,
  withoutStepsAndDelays,
  withoutTail,
  withSmallTargets,
  withWholeTimes,
} from "./plan-edits.ts";
import { formatScenario } from "./plan-text.ts";
import { runPlan, type SimRunResult } from "./run.ts";

/** The work for one plan, in simulated events, so that the result does not depend on the machine. About 70 CPU seconds. */
const MAX_EVENTS = 2_000_000;

/** The cost of starting the processes of a run, in events. */
const START_EVENTS = 1_000;

/** Few bugs need longer delays between steps than a lease, and most need only that messages arrive. */
const DELAY_LIMITS_MS = [1_000, 16_000];

export interface ShrinkTask {
  readonly scenario: Scenario;
  /** The seeds for which the scenario fails. A shorter scenario must fail for all of them. */
  readonly witnesses: readonly number[];
  readonly planted: PlantedFault | undefined;
  /** Whether a violation is the one to keep. A different failure would not explain the original. */
  readonly isWanted: (violation: string) => boolean;
  readonly maxEvents?: number;
  /** Called with each simpler scenario, and the share of the work limit that is used up. */
  readonly onProgress?: (best: Scenario, usedShare: number) => void;
}

/**
 * Looks for a simpler scenario that fails in the same way, until no edit helps or the work limit is reached. The edits
 * that make later runs cheaper come first. Source: Zeller, "Simplifying and Isolating Failure-Inducing Input", 2002.
 */
export async function shrinkScenario(task: ShrinkTask): Promise<Scenario> {
  const shrinker = new Shrinker(task);
  if (!(await shrinker.attempt(task.scenario))) return task.scenario;
  await shrinker.attempt(withWholeTimes(shrinker.best));
  // Short suffixes cost little, and all of them together cost no more than two whole runs.
  for (let count = 4; count < shrinker.best.steps.length; count *= 2)
    await shrinker.attempt(suffixOf(shrinker.best, count));
  for (let former: Scenario | undefined; former !== shrinker.best;) {
    former = shrinker.best;
    await simplify(shrinker);
  }
  return shrinker.best;
}

async function simplify(shrinker: Shrinker): Promise<void> {
  await shrinker.removeParts(
    ({ features }) => features,
    (best, names) => [withoutFeatures(best, names)],
  );
  await shrinker.removeParts(
    ({ steps }) => [...new Set(steps.map(({ kind }) => kind))],
    (best, kinds) => [withoutSteps(best, ({ kind }) => kinds.includes(kind))],
  );
  for (const limitMs of DELAY_LIMITS_MS)
    await shrinker.attempt(withDelaysUpTo(shrinker.best, limitMs));
  for (const name of ["replicaCount", "clientCount", "agentCount"] as const)
    for (let count = 1; count < shrinker.best[name]; count++)
      await shrinker.attempt({ ...shrinker.best, [name]: count });
  await shrinker.removeParts(
    ({ steps }) => [...steps.keys()].filter((index) => steps[index]?.kind !== "wait"),
    (best, indices) => [
      withoutStepsAndDelays(best, indices),
      withoutSteps(best, (_, index) => indices.includes(index)),
    ],
  );
  await shrinker.attempt(withSmallTargets(shrinker.best));
  await shrinker.attempt(withWholeTimes(shrinker.best));
}

class Shrinker {
  best: Scenario;
  readonly #task: ShrinkTask;
  readonly #maxEvents: number;
  readonly #tried = new Set<string>();
  #events = 0;
  /** Whether the best scenario fails during its steps. Candidates then need no convergence phase. */
  #failsDuringSteps = false;

  constructor(task: ShrinkTask) {
    this.#task = task;
    this.#maxEvents = task.maxEvents ?? MAX_EVENTS;
    this.best = task.scenario;
  }

  /** Makes the candidate the best scenario if it fails for every witness. */
  async attempt(candidate: Scenario): Promise<boolean> {
    if (this.#events >= this.#maxEvents || !this.#isNew(candidate)) return false;
    const { witnesses, planted, isWanted, onProgress } = this.#task;
    const results: SimRunResult[] = [];
    for (const seed of witnesses) {
      const options = { planted, skipsConvergence: this.#failsDuringSteps };
      const result = await runPlan({ ...candidate, seed }, options);
      this.#events += START_EVENTS + result.eventCount;
      if (result.violation === undefined || !isWanted(result.violation)) return false;
      results.push(result);
    }
    this.#failsDuringSteps = results.every(({ hasHealed }) => !hasHealed);
    const stepCount = Math.max(...results.map((result) => result.stepCount));
    const endMs = Math.max(...results.map((result) => result.endMs));
    this.best = this.#failsDuringSteps ? withoutTail(candidate, stepCount, endMs) : candidate;
    this.#isNew(this.best);
    onProgress?.(this.best, Math.min(1, this.#events / this.#maxEvents));
    return true;
  }

  /** Tries to remove all parts, then each half, each quarter and so on. */
  async removeParts<Part>(
    partsOf: (best: Scenario) => readonly Part[],
    candidatesWithout: (best: Scenario, parts: readonly Part[]) => readonly Scenario[],
  ): Promise<void> {
    let size = partsOf(this.best).length;
    while (size > 0) {
      for (let at = 0; at < partsOf(this.best).length;) {
        const parts = partsOf(this.best).slice(at, at + size);
        if (!(await this.#attemptAny(candidatesWithout(this.best, parts)))) at += size;
      }
      size = size === 1 ? 0 : Math.ceil(Math.min(size, partsOf(this.best).length) / 2);
    }
  }

  async #attemptAny(candidates: readonly Scenario[]): Promise<boolean> {
    for (const candidate of candidates) if (await this.attempt(candidate)) return true;
    return false;
  }

  /** Records a scenario. @returns false if it was recorded before */
  #isNew(scenario: Scenario): boolean {
    const { size } = this.#tried;
    return this.#tried.add(formatScenario(scenario)).size > size;
  }
}
