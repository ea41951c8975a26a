import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { BREAKS, type PlantedFault } from "../breaks.ts";
import { FAULTS, isLongSilenceSeed, type Plan, planOf, randomStep } from "../plan.ts";
import type { Feature } from "./feature.ts";
import { LIMITS } from "./limits.ts";
import { PROCESS_ORDER } from "./process-order.ts";
import { READINESS } from "./readiness.ts";
import { REGISTRIES } from "./registries.ts";
import { RESTORES } from "./restores.ts";
import { ROLLOUTS } from "./rollouts.ts";
import { SECURITY } from "./security.ts";
import { STORE } from "./store.ts";
import { WEIGHTS } from "./weights.ts";
import { WRONG_CLOCKS } from "./wrong-clocks.ts";

/** All simulated features. Register a new feature here. */
export const FEATURES: readonly Feature[] = [
  // Hooks run in this order: each feature receives the options that the previous features produced.
  WEIGHTS,
  PROCESS_ORDER,
  READINESS,
  REGISTRIES,
  SECURITY,
  STORE,
  RESTORES,
  ROLLOUTS,
  LIMITS,
  WRONG_CLOCKS,
];

export const ALL_FAULTS: readonly string[] = [
  ...FAULTS,
  ...FEATURES.flatMap(({ faults = [] }) => faults),
];

export const ALL_BREAKS: Readonly<Record<string, PlantedFault>> = Object.assign(
  { ...BREAKS },
  ...FEATURES.map(({ breaks }) => breaks),
);

/**
 * Returns a seed's plan with its features' steps interleaved. The base steps keep their times.
 * @param replicaCount overrides the seed's replica count, unless it is 0
 */
export function wholePlanOf(seed: number, replicaCount = 0): Plan {
  const plan = planOf(seed, replicaCount);
  const features = FEATURES.filter(({ isIn }) => isIn(seed));
  const kinds = features.flatMap(({ steps }) => Object.entries(steps));
  const excluded: readonly string[] = features.flatMap(({ excludes = [] }) => excludes);
  const random = seededRandom(seed ^ 0xfea7);
  const steps = plan.steps.flatMap((step) => {
    const due = kinds.filter(([, count]) => random() * plan.steps.length < count);
    const waitMs = step.waitMs / (due.length + 1);
    const added = due.map(([kind]) => ({
      ...randomStep(kind, random, isLongSilenceSeed(seed)),
      waitMs,
    }));
    const kind = excluded.includes(step.kind) ? "pick" : step.kind;
    return [...added, { ...step, kind, waitMs }];
  });
  return { ...plan, features: features.map(({ name }) => name), steps };
}
