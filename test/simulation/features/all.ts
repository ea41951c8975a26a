import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { BASE_PLANTED_FAULTS, type DetectableFault } from "../breaks.ts";
import {
  generatePlan,
  isLongSilenceSeed,
  randomStep,
  SIM_FAULT_KINDS,
  type SimPlan,
} from "../plan.ts";
import { AGENT_REGRESSIONS } from "../regressions/agents.ts";
import { ANNOUNCEMENT_REGRESSIONS } from "../regressions/announcements.ts";
import { DRAIN_REGRESSIONS } from "../regressions/drains.ts";
import { REPLICATION_REGRESSIONS } from "../regressions/replication.ts";
import { SILENT_PEER_FAULTS } from "../regressions/silent-peers.ts";
import { STATUS_REGRESSIONS } from "../regressions/status.ts";
import { STORE_REGRESSIONS } from "../regressions/store.ts";
import type { SimFeature } from "./feature.ts";
import { LIMITS_FEATURE } from "./limits.ts";
import { MAINTENANCE_FEATURE } from "./maintenance.ts";
import { PROCESS_ORDER_FEATURE } from "./process-order.ts";
import { READINESS_FEATURE } from "./readiness.ts";
import { REGISTRIES_FEATURE } from "./registries.ts";
import { RESTORES_FEATURE } from "./restores.ts";
import { ROLLOUTS_FEATURE } from "./rollouts.ts";
import { SECURITY_FEATURE } from "./security.ts";
import { STATUS_FEATURE } from "./status.ts";
import { STORE_FEATURE } from "./store.ts";
import { WEIGHTS_FEATURE } from "./weights.ts";
import { WRONG_CLOCKS_FEATURE } from "./wrong-clocks.ts";

/** All simulated features. Register a new feature here. */
export const SIM_FEATURES: readonly SimFeature[] = [
  // Hooks run in this order: each feature receives the options that the previous features produced.
  WEIGHTS_FEATURE,
  PROCESS_ORDER_FEATURE,
  READINESS_FEATURE,
  REGISTRIES_FEATURE,
  SECURITY_FEATURE,
  STORE_FEATURE,
  RESTORES_FEATURE,
  ROLLOUTS_FEATURE,
  LIMITS_FEATURE,
  WRONG_CLOCKS_FEATURE,
  MAINTENANCE_FEATURE,
  STATUS_FEATURE,
];

/** The features that build on another feature. */
const NEEDED_FEATURES: ReadonlyMap<string, string> = new Map([
  [RESTORES_FEATURE.name, STORE_FEATURE.name],
  [ROLLOUTS_FEATURE.name, STORE_FEATURE.name],
  [SECURITY_FEATURE.name, RESTORES_FEATURE.name],
]);

/** Returns the feature that the named feature needs, if it is not among the enabled features. */
export function missingFeatureOf(name: string, enabled: readonly string[]): string | undefined {
  const needed = NEEDED_FEATURES.get(name);
  return needed === undefined || enabled.includes(needed) ? undefined : needed;
}

/** Returns the name of the feature that defines a kind of step. */
export function featureOfStep(kind: string): string | undefined {
  return SIM_FEATURES.find(({ steps }) => Object.hasOwn(steps, kind))?.name;
}

export const ALL_FAULTS: readonly string[] = [
  ...SIM_FAULT_KINDS,
  ...SIM_FEATURES.flatMap(({ faults = [] }) => faults),
];

export const ALL_PLANTED_FAULTS: Readonly<Record<string, DetectableFault>> = Object.assign(
  { ...BASE_PLANTED_FAULTS },
  AGENT_REGRESSIONS,
  ANNOUNCEMENT_REGRESSIONS,
  DRAIN_REGRESSIONS,
  REPLICATION_REGRESSIONS,
  STATUS_REGRESSIONS,
  STORE_REGRESSIONS,
  SILENT_PEER_FAULTS,
  ...SIM_FEATURES.map(({ breaks }) => breaks),
);

/**
 * Returns a seed's plan with its features' steps interleaved. The base steps keep their times.
 * @param replicaCount overrides the seed's replica count, unless it is 0
 */
export function planWithFeatures(seed: number, replicaCount = 0): SimPlan {
  const plan = generatePlan(seed, replicaCount);
  const features = SIM_FEATURES.filter(({ isIn }) => isIn(seed));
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
