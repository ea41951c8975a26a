import { podSharePercent } from "../../../../routing/core/rolling-update.ts";
import {
  DEFAULT_SETTINGS,
  isLastStep,
  type RolloutSettings,
  type RolloutSpec,
  settlingMs,
} from "./rollout-spec.ts";
import type { StepTraffic } from "./step-traffic.ts";
import type { RolloutInstance } from "./versions.ts";

/** Fits the default steps and the default timeout to a service's traffic. Settings that a user has changed apply as given. */

/** A good version passes a step with about this many requests. */
const USUAL_REQUESTS = 150;

/** Below this rate of the new version's requests, a step cannot reach a verdict within `LONGEST_STEP_MS`. */
const LEAST_PER_SECOND = 0.1;

const LONGEST_STEP_MS = 2 * 3_600_000;

/** This many requests suffice for twenty instances to warm up and to be compared, so more time would not help. */
const AMPLE_REQUESTS = 6_000;

function hasDefaultSteps({ steps }: RolloutSettings): boolean {
  return steps.join() === DEFAULT_SETTINGS.steps.join();
}

function hasDefaultTimeout({ stepTimeoutMs }: RolloutSettings): boolean {
  return stepTimeoutMs === DEFAULT_SETTINGS.stepTimeoutMs;
}

/** The share of the last step in which both versions get requests. A rollout never leaves that step without a verdict. */
function decidingShare({ steps }: RolloutSettings): number {
  return (steps.at(-2) ?? 0) / 100;
}

/**
 * Returns the new version's share at the rollout's step. Kubernetes starts only a few new pods beside the old ones,
 * and these could not carry a large share.
 * @param perSecond the service's request rate; 0 if it is not known
 */
export function stepPercent(
  spec: RolloutSpec,
  members: readonly RolloutInstance[],
  perSecond = 0,
): number {
  const planned = spec.steps[spec.step] ?? 100;
  const limited = Math.min(planned, podSharePercent(spec, members) ?? 100);
  const isEnough = (percent: number): boolean => (perSecond * percent) / 100 >= LEAST_PER_SECOND;
  // Pods that are almost idle have room, and the limit would prevent a verdict.
  return !isLastStep(spec) && !isEnough(limited) && isEnough(planned) ? planned : limited;
}

/** Whether a step without a verdict should give way to the next one, which can reach a verdict sooner. */
export function isStepTooSmall(spec: RolloutSpec, traffic: StepTraffic, nowMs: number): boolean {
  const elapsedMs = nowMs - traffic.sinceMs;
  if (!hasDefaultSteps(spec) || spec.step >= spec.steps.length - 2 || elapsedMs < spec.stepTimeMs)
    return false;
  // A larger share of too little traffic would bring only risk.
  if (traffic.perSecond(nowMs) * decidingShare(spec) < LEAST_PER_SECOND) return false;
  const limitMs = spec.stepTimeoutMs / 2;
  return elapsedMs >= limitMs || (traffic.requests.fresh * limitMs) / elapsedMs < USUAL_REQUESTS;
}

/**
 * Whether a step has shown that the service has too few requests to judge a version, even at half of them. The default
 * wait lets a Deployment's update end before Helm and `kubectl rollout status` give up.
 * @param calmMs how long the step has counted requests without an interruption
 */
export function isTooQuiet(spec: RolloutSpec, perSecond: number, calmMs: number): boolean {
  const longWaitMs = hasDefaultTimeout(spec) ? settlingMs(spec) : spec.stepTimeoutMs / 2;
  const isDeciding = spec.step === spec.steps.length - 2;
  const waitMs = Math.max(spec.stepTimeMs, isDeciding ? longWaitMs : 0);
  return calmMs >= waitMs && perSecond / 2 < LEAST_PER_SECOND;
}

/** Returns the time after which a step without a verdict counts as stalled. */
export function patienceMs(spec: RolloutSpec, traffic: StepTraffic, nowMs: number): number {
  const { fresh } = traffic.requests;
  const isCollecting =
    fresh < AMPLE_REQUESTS && fresh >= (LEAST_PER_SECOND * (nowMs - traffic.sinceMs)) / 1_000;
  return isCollecting && hasDefaultTimeout(spec) ? LONGEST_STEP_MS : spec.stepTimeoutMs;
}

/**
 * Warns if a service's traffic is too little for the rollout's remaining steps, and names the choices.
 * @param perSecond the service's recent request rate
 */
export function warnAboutTraffic(spec: RolloutSpec, service: string, perSecond: number): string[] {
  const isEnough = (share: number): boolean =>
    (hasDefaultTimeout(spec) && perSecond * share >= LEAST_PER_SECOND) ||
    perSecond * share * spec.stepTimeoutMs >= USUAL_REQUESTS * 1_000;
  const fits = hasDefaultSteps(spec) && spec.step < spec.steps.length - 2;
  const share = fits ? decidingShare(spec) : (spec.percent ?? 0) / 100;
  if (isEnough(share)) return [];
  const larger = isEnough(0.5) ? "start again with --steps 50,100, " : "";
  const rate = Number(perSecond.toPrecision(2));
  return [
    `${service} has had about ${rate} requests a second, too few to judge a version at ${100 * share} %; ${larger}send test requests, or check the new version yourself and run \`weir rollout promote ${service}\``,
  ];
}
