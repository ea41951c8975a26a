import { podSharePercent } from "../../../../routing/core/rolling-update.ts";
import { isSmallBaseline, lacksOnlyBaseline } from "./analysis.ts";
import { isAccepted, isFirstRelease, isLastStep, type RolloutSpec } from "./rollout-spec.ts";
import {
  countSuccesses,
  exceedsErrorRate,
  mostlyFails,
  type Samples,
  sumSamples,
} from "./sample.ts";
import { isStepTooSmall, isTooQuiet, stepPercent } from "./step-fit.ts";
import { REPORT_DELAY_MS } from "./step-time.ts";
import {
  type ComparisonOptions,
  NO_BASELINE,
  type StepTraffic,
  type VersionComparison,
} from "./step-traffic.ts";
import {
  type RolloutContext,
  toAdoptedRollout,
  toPromotedRollout,
  toWithdrawnRollout,
} from "./transitions.ts";
import { canCarry, describeShortage, type VersionCapacity } from "./version-instances.ts";
import { hasHealthyInstance } from "./versions.ts";

/** How long one version may lack a healthy instance while the other version has one. */
const MAX_GONE_MS = 60_000;

/** How long each condition has held, in milliseconds; 0 if it does not hold. */
export interface VersionDowntimes {
  /** The new version cannot carry the service. Only the time counts in which a rollback is possible. */
  readonly shortMs: number;
  /** The new version has lost its healthy instances, while the old version has one. */
  readonly freshGoneMs: number;
  /** The old version has no healthy instance, while the new version has one. */
  readonly oldGoneMs: number;
  /** The new version can carry the service. */
  readonly carriesMs: number;
  /** No outage of both versions keeps their requests from being counted. */
  readonly calmMs: number;
}

export interface InstanceFacts extends VersionDowntimes {
  readonly capacity: VersionCapacity;
}

export interface RolloutFacts extends RolloutContext, InstanceFacts {
  readonly nowMs: number;
  readonly traffic: StepTraffic;
  /** Every agent has applied the stored revision. */
  readonly isDelivered: boolean;
  /** The service's Route overrides the rollout's traffic share. */
  readonly isOverruled: boolean;
}

export function comparisonOptionsOf(spec: RolloutSpec): ComparisonOptions {
  return {
    errorIncrease: spec.errorIncrease,
    latencyRatio: spec.latencyRatio,
    baseline: isLastStep(spec) ? (spec.baseline ?? NO_BASELINE) : undefined,
    // Require each operation to pass only in the second-last step. At smaller traffic shares, that would take too long.
    needsEach: spec.step === spec.steps.length - 2,
  };
}

export function compareStepTraffic(
  spec: RolloutSpec,
  traffic: StepTraffic,
  nowMs: number,
): VersionComparison {
  return traffic.compare(comparisonOptionsOf(spec), nowMs);
}

export function lacksEvidence(
  { kind }: VersionComparison["verdict"],
  traffic: StepTraffic,
  nowMs: number,
): boolean {
  return kind === "undecided" || (kind === "pass" && traffic.time.hasStopped(nowMs));
}

/** A failing version is not rolled back while the old version, which may return, has no healthy instance. */
export function canRollBack(spec: RolloutSpec, members: RolloutContext["members"]): boolean {
  return isFirstRelease(spec) || hasHealthyInstance(spec, "old", members);
}

/** @returns the rollout's next state; `undefined` if it does not change */
export function advanceRollout(spec: RolloutSpec, facts: RolloutFacts): RolloutSpec | undefined {
  const { wallMs: changedAtMs, nowMs, traffic, members } = facts;
  const hasOld = hasHealthyInstance(spec, "old", members);
  // The old version was only absent at the start, so it gets its comparison.
  if (isFirstRelease(spec) && hasOld) return { ...atStep(spec, 0, facts), state: heldState(spec) };
  const comparison = compareStepTraffic(spec, traffic, nowMs);
  const { verdict } = comparison;
  if (verdict.kind === "fail" && hasOld && !isAccepted(spec))
    return handleFailedVerdict(spec, verdict.why, facts);
  const unfit = canRollBack(spec, members) ? whyUnfit(spec, comparison, facts) : undefined;
  if (unfit !== undefined) return toWithdrawnRollout(spec, "rolled-back", unfit, facts);
  const fitted = withFittedShare(spec, facts);
  if (fitted !== undefined) return fitted;
  if (spec.state === "paused") return undefined;
  if (isAccepted(spec) && !awaitsPods(spec, facts) && hasHealthyInstance(spec, "fresh", members))
    return toPromotedRollout(spec, spec.reason ?? "", facts);
  const alone = withoutOldVersion(spec, comparison, facts);
  if (alone !== undefined) return alone;
  if (spec.state === "observing") return nextStep(spec, comparison, facts);
  return facts.isDelivered ? { ...spec, state: "observing", changedAtMs } : undefined;
}

/** In the last step, a changed share shows that Kubernetes is still replacing pods, which renews the wait for them. */
function withFittedShare(
  spec: RolloutSpec,
  { wallMs, nowMs, traffic, members }: RolloutFacts,
): RolloutSpec | undefined {
  const isRateKnown = nowMs - traffic.sinceMs >= spec.stepTimeMs;
  const percent = stepPercent(spec, members, isRateKnown ? traffic.perSecond(nowMs) : 0);
  if (percent === spec.percent) return undefined;
  return { ...spec, percent, changedAtMs: isLastStep(spec) ? wallMs : spec.changedAtMs };
}

function nextStep(
  spec: RolloutSpec,
  comparison: VersionComparison,
  facts: RolloutFacts,
): RolloutSpec | undefined {
  const { nowMs, traffic } = facts;
  if (isAccepted(spec)) return undefined;
  if (needsBaseline(spec, comparison, facts)) return atStep(spec, spec.step - 1, facts);
  if (!canCarry(facts.capacity) || facts.isOverruled) return undefined;
  if (lacksEvidence(comparison.verdict, traffic, nowMs)) {
    if (isStepTooSmall(spec, traffic, nowMs)) return atStep(spec, spec.step + 1, facts);
    if (!holdsPodsInVain(spec, comparison, facts)) return undefined;
    // The step with the largest share gets its chance before the pods are released.
    return atStep(spec, Math.max(spec.step + 1, spec.steps.length - 2), facts);
  }
  if (comparison.verdict.kind !== "pass" || traffic.time.leftMs > 0) return undefined;
  if (!isLastStep(spec)) return atStep(spec, spec.step + 1, facts);
  const hasStayed = facts.carriesMs >= spec.stepTimeMs && !awaitsPods(spec, facts);
  return hasStayed ? toPromotedRollout(spec, "every step passed", facts) : undefined;
}

/**
 * Whether a Deployment's update waits for a verdict that cannot come, as when its callers are outside the mesh. The
 * few requests that there were must show no fault.
 */
function holdsPodsInVain(
  spec: RolloutSpec,
  comparison: VersionComparison,
  { members, traffic, nowMs, calmMs }: RolloutFacts,
): boolean {
  const errorPercent = (samples: Samples): number => {
    const sum = sumSamples(samples);
    return (100 * (sum.requests - countSuccesses(sum))) / Math.max(1, sum.requests);
  };
  return (
    !isLastStep(spec) &&
    podSharePercent(spec, members) !== undefined &&
    isTooQuiet(spec, traffic.perSecond(nowMs), Math.min(calmMs, nowMs - traffic.sinceMs)) &&
    !comparison.isWarmingUp &&
    !failsTooOften(spec, comparison) &&
    errorPercent(comparison.fresh) <= errorPercent(comparison.old) + spec.errorIncrease
  );
}

/** A promotion would give the new pods all requests at once, but a Deployment may also be paused for good. */
function awaitsPods(spec: RolloutSpec, { wallMs }: RolloutFacts): boolean {
  return spec.percent !== 100 && wallMs - spec.changedAtMs < spec.stepTimeoutMs;
}

/**
 * Whether the last step lacks requests of an old version that could serve them, as after a jump to
 * that step. The old version gets no requests at 100 %, so waiting would never bring a verdict.
 */
function needsBaseline(
  spec: RolloutSpec,
  { verdict, fresh, old }: VersionComparison,
  { nowMs, traffic, members }: RolloutFacts,
): boolean {
  return (
    isLastStep(spec) &&
    nowMs - traffic.sinceMs >= spec.stepTimeMs &&
    verdict.kind === "undecided" &&
    lacksOnlyBaseline(fresh, old) &&
    hasHealthyInstance(spec, "old", members)
  );
}

/** Rolls back. The first failure at 100 % only repeats the previous step, as load or a dependency may be at fault. */
function handleFailedVerdict(spec: RolloutSpec, why: string, facts: RolloutFacts): RolloutSpec {
  if (!isLastStep(spec) || spec.reason !== undefined)
    return toWithdrawnRollout(spec, "rolled-back", why, facts);
  const previous = atStep(spec, spec.step - 1, facts);
  return { ...previous, state: heldState(spec), baseline: undefined, reason: why };
}

/** A paused rollout stays paused when it returns to an earlier step. */
function heldState({ state }: RolloutSpec): RolloutSpec["state"] {
  return state === "paused" ? state : "delivering";
}

/** Explains why the new version cannot serve, however it compares with the old one. */
function whyUnfit(
  spec: RolloutSpec,
  comparison: VersionComparison,
  { capacity, freshGoneMs, shortMs }: RolloutFacts,
): string | undefined {
  if (freshGoneMs >= MAX_GONE_MS) return "the new version has had no healthy instance for a minute";
  if (capacity.crashes > 0)
    return `the new version does not stay healthy: its instances have failed or restarted ${capacity.crashes} times`;
  if (spec.state === "paused") return undefined;
  if (shortMs >= spec.stepTimeoutMs)
    return capacity.healthy === 0
      ? "no instance of the new version became healthy within the step's timeout"
      : `too few instances stayed healthy within the step's timeout: ${describeShortage(capacity)}`;
  const { requests, failed } = sumSamples(comparison.fresh);
  return isFirstRelease(spec) && mostlyFails({ requests, failed })
    ? `${failed} of the first version's ${requests} requests failed`
    : undefined;
}

/** Without an old version, the tolerated increase of the error rate counts from zero. */
export function failsTooOften(spec: RolloutSpec, { fresh }: VersionComparison): boolean {
  return exceedsErrorRate(sumSamples(fresh), spec.errorIncrease);
}

/** Advances a rollout whose new version gets all requests, because the old version has no healthy instance. */
function withoutOldVersion(
  spec: RolloutSpec,
  comparison: VersionComparison,
  facts: RolloutFacts,
): RolloutSpec | undefined {
  const { nowMs, traffic, carriesMs, oldGoneMs } = facts;
  const works = carriesMs >= spec.stepTimeMs && !failsTooOften(spec, comparison);
  if (isFirstRelease(spec))
    return works && carriesMs >= REPORT_DELAY_MS
      ? toAdoptedRollout(spec, "there was no old version to compare with", facts)
      : undefined;
  if (oldGoneMs < MAX_GONE_MS) return undefined;
  if (!isLastStep(spec)) return atStep(spec, spec.steps.length - 1, facts);
  // The old version may return until then. A longer wait would be reported as a stall.
  const isLate = nowMs - traffic.sinceMs >= spec.stepTimeoutMs / 2;
  const lacksComparison =
    lacksEvidence(comparison.verdict, traffic, nowMs) &&
    (isSmallBaseline(comparison.old) || spec.from !== undefined);
  return isLate && lacksComparison && works
    ? toAdoptedRollout(spec, "the old version left before the two could be compared", facts)
    : undefined;
}

function atStep(
  spec: RolloutSpec,
  step: number,
  { traffic, wallMs, members }: RolloutFacts,
): RolloutSpec {
  const baseline = traffic.addedTo(spec.baseline ?? NO_BASELINE);
  const percent = stepPercent({ ...spec, step }, members);
  return { ...spec, state: "delivering", step, percent, baseline, changedAtMs: wallMs };
}
