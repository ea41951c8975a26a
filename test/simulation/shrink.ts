import type { PlantedFault } from "./breaks.ts";
import type { PlanStep, SimPlan } from "./plan.ts";
import { runPlan, type SimRunResult } from "./run.ts";
import { violationKindOf } from "./violation-kind.ts";

/** The maximum number of runs spent on shrinking a plan. They take a few seconds in total. */
const MAX_ATTEMPTS = 200;

/** A minimized plan and the result of running it. */
export interface ShrunkPlan {
  readonly plan: SimPlan;
  readonly result: SimRunResult;
}

/**
 * Looks for a shorter plan that fails in the same way. Removes whole kinds of steps first, then halves, quarters and so
 * on. Source: Zeller, "Simplifying and Isolating Failure-Inducing Input", 2002.
 */
export async function shrinkPlan(
  plan: SimPlan,
  planted: PlantedFault | undefined,
): Promise<ShrunkPlan> {
  let best: ShrunkPlan = { plan, result: await runPlan(plan, { planted, isTracing: true }) };
  best = { ...best, plan: { ...plan, steps: plan.steps.slice(0, best.result.stepCount) } };
  const { violation } = best.result;
  if (violation === undefined) return best;
  const kind = violationKindOf(violation);
  let attempts = 0;
  const tries = async (steps: readonly PlanStep[]): Promise<boolean> => {
    if (attempts++ >= MAX_ATTEMPTS || steps.length === best.plan.steps.length) return false;
    const shorter = { ...plan, steps };
    const result = await runPlan(shorter, { planted, isTracing: true });
    const isSame = result.violation !== undefined && violationKindOf(result.violation) === kind;
    if (isSame) best = { plan: shorter, result };
    return isSame;
  };
  for (const stepKind of new Set(plan.steps.map((step) => step.kind))) {
    await tries(best.plan.steps.filter((step) => step.kind !== stepKind));
  }
  for (let size = best.plan.steps.length >> 1; size >= 1; size >>= 1) {
    for (let at = 0; at < best.plan.steps.length && attempts < MAX_ATTEMPTS; ) {
      const { steps } = best.plan;
      const isShorter = await tries([...steps.slice(0, at), ...steps.slice(at + size)]);
      if (!isShorter) at += size;
    }
  }
  return best;
}
