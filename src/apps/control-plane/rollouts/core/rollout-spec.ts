import type { Labels, RolloutTraffic } from "../../../../routing/core/route-spec.ts";
import type { RolloutTolerance } from "./analysis.ts";
import type { Baseline } from "./step-traffic.ts";

/**
 *   delivering --all agents have the share--> observing --passed--> delivering, or promoted after the last step
 *        '------------------- paused <-----------'          any of the three --failed--> rolled-back
 *
 * `adopted`: a version serves that could not be compared with another.
 */
export const ROLLOUT_STATES = [
  "delivering",
  "observing",
  "paused",
  "promoted",
  "rolled-back",
  "aborted",
  "adopted",
] as const;

export type RolloutState = (typeof ROLLOUT_STATES)[number];

export interface RolloutSettings extends RolloutTolerance, Pick<RolloutTraffic, "sticky"> {
  /** The new version's traffic share at each step, in percent and ascending; the last is 100. */
  readonly steps: readonly number[];
  /** The minimum duration of a step. */
  readonly stepTimeMs: number;
  /** After this time without a verdict, a step is reported as stalled but continues. */
  readonly stepTimeoutMs: number;
}

export interface RolloutPlan extends RolloutSettings, Pick<RolloutTraffic, "to"> {}

/** A rollout's complete stored state. Agents route by the same document, so state and share cannot disagree. */
export interface RolloutSpec extends RolloutPlan, RolloutTraffic {
  readonly state: RolloutState;
  /** Index into `steps`. */
  readonly step: number;
  /** In milliseconds since 1970. */
  readonly startedAtMs: number;
  readonly changedAtMs: number;
  /** Why the rollout ended or, while it is in progress, why it stepped back from the last step, or who promoted it. */
  readonly reason?: string | undefined;
  readonly baseline?: Baseline | undefined;
  /** Set only under a Policy: the versions in service besides `to`. Any other version waits for its rollout. */
  readonly from?: readonly Labels[] | undefined;
}

export const DEFAULT_SETTINGS: RolloutSettings = {
  steps: [1, 10, 50, 100],
  stepTimeMs: 60_000,
  stepTimeoutMs: 600_000,
  errorIncrease: 3,
  latencyRatio: 1.5,
};

export function isRolloutFinished({ state }: RolloutSpec): boolean {
  return state !== "delivering" && state !== "observing" && state !== "paused";
}

export function isPromotedOrAdopted({ state }: RolloutSpec): boolean {
  return state === "promoted" || state === "adopted";
}

export function isLastStep({ step, steps }: RolloutSpec): boolean {
  return step === steps.length - 1;
}

/** Whether a running rollout began without an old version. Any other one brings a baseline to its last step. */
export function isFirstRelease(spec: RolloutSpec): boolean {
  return !isRolloutFinished(spec) && isLastStep(spec) && spec.baseline === undefined;
}

export const PROMOTED_BY = "promoted by ";

/** Whether an operator has promoted a running rollout, which now only waits for Kubernetes to replace the pods. */
export function isAccepted(spec: RolloutSpec): boolean {
  return !isRolloutFinished(spec) && spec.reason?.startsWith(PROMOTED_BY) === true;
}

/** The time that a process gets to warm up, and for which its failure counts. A verdict can still precede the timeout. */
export function settlingMs({ stepTimeMs, stepTimeoutMs }: RolloutSettings): number {
  return Math.min(3 * stepTimeMs, stepTimeoutMs / 2);
}

export type PartialRolloutSettings = {
  readonly [Name in keyof RolloutSettings]?: RolloutSettings[Name] | undefined;
};

export function withDefaultSettings(
  given: PartialRolloutSettings,
  defaults: RolloutSettings = DEFAULT_SETTINGS,
): RolloutSettings {
  return {
    sticky: given.sticky ?? defaults.sticky,
    steps: given.steps ?? defaults.steps,
    stepTimeMs: given.stepTimeMs ?? defaults.stepTimeMs,
    stepTimeoutMs: given.stepTimeoutMs ?? defaults.stepTimeoutMs,
    errorIncrease: given.errorIncrease ?? defaults.errorIncrease,
    latencyRatio: given.latencyRatio ?? defaults.latencyRatio,
  };
}
