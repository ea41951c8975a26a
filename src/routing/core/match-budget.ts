/**
 * Bounds the work of regular expressions. Linear time alone does not, because an accepted expression can take tens of
 * thousands of steps per character. Only the Node library's engine counts its steps.
 */

/** Enough for about ten typical expressions to read a value of 16 KiB each. */
const MAX_STEPS = 2_000_000;

/** Module state, because matching is synchronous, and all expressions of one decision share the budget. */
const budget = { stepsLeft: Number.POSITIVE_INFINITY };

/** Calls must not be nested. @returns `undefined` if the budget ran out, because the result may then be wrong */
export function withinMatchBudget<Result>(decide: () => Result): Result | undefined {
  budget.stepsLeft = MAX_STEPS;
  try {
    const result = decide();
    return budget.stepsLeft < 0 ? undefined : result;
  } finally {
    budget.stepsLeft = Number.POSITIVE_INFINITY;
  }
}

/** @returns whether the engine may take the step */
export function spendMatchStep(): boolean {
  return --budget.stepsLeft >= 0;
}
