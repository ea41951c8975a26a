import type { Metadata } from "../../../../core/model/instance.ts";
import { hasLabels, labelsText } from "../../../../core/routing/label-subset.ts";
import type { Labels, RolloutTraffic } from "../../../../core/routing/route-spec.ts";
import type { Tolerance } from "./analysis.ts";
import { type Baseline, type Comparison, NO_BASELINE, type StepTraffic } from "./step-traffic.ts";

/**
 *   delivering --all agents have the share--> observing --passed--> delivering, or promoted after the last step
 *        '------------------- paused <-----------'          any of the three --failed--> rolled-back
 */
export const ROLLOUT_STATES = [
  "delivering",
  "observing",
  "paused",
  "promoted",
  "rolled-back",
  "aborted",
] as const;

export type RolloutState = (typeof ROLLOUT_STATES)[number];

/** What an operator asks for. */
export interface RolloutPlan extends Tolerance, Pick<RolloutTraffic, "to" | "sticky"> {
  /** Rising shares in percent; the last is 100. */
  readonly steps: readonly number[];
  /** The least time of a step. */
  readonly stepTimeMs: number;
  /** After this time without a verdict, a step counts as stalled. It goes on all the same. */
  readonly stepTimeoutMs: number;
}

/** All that a new leader needs. Agents route by the same document, so that state and share cannot disagree. */
export interface RolloutSpec extends RolloutPlan, RolloutTraffic {
  readonly state: RolloutState;
  /** Index into `steps`. */
  readonly step: number;
  /** In milliseconds since 1970. */
  readonly startedAtMs: number;
  readonly changedAtMs: number;
  /** Why it is over. */
  readonly reason?: string | undefined;
  readonly baseline?: Baseline | undefined;
}

export const DEFAULT_PLAN = {
  steps: [1, 10, 50, 100],
  stepTimeMs: 60_000,
  stepTimeoutMs: 600_000,
  errorIncrease: 3,
  latencyRatio: 1.5,
};

/** A new version that had instances, and has had no healthy one for this long, has failed. */
const MAX_GONE_MS = 60_000;

export function isOver({ state }: RolloutSpec): boolean {
  return state === "promoted" || state === "rolled-back" || state === "aborted";
}

/**
 * @param former the service's last rollout, which is over. What it retired stays so, while it has instances.
 * @param instances the labels of each
 */
export function started(
  plan: RolloutPlan,
  former: RolloutSpec | undefined,
  instances: readonly Metadata[],
  wallMs: number,
): RolloutSpec {
  const retired = (former?.retired ?? []).filter((labels) => {
    const those = instances.filter((one) => hasLabels(one, labels));
    return those.length > 0 && !those.some((one) => hasLabels(one, plan.to));
  });
  const first = { state: "delivering", step: 0, percent: plan.steps[0] } as const;
  return { ...plan, ...first, retired, startedAtMs: wallMs, changedAtMs: wallMs };
}

/** What the leader knows of a rollout that is not over. */
export interface RolloutFacts {
  readonly wallMs: number;
  readonly nowMs: number;
  readonly traffic: StepTraffic;
  /** Every agent goes by the stored revision. */
  readonly isDelivered: boolean;
  /** Since the new version's last healthy instance went; 0 while it has one, and before it had any. */
  readonly goneMs: number;
  readonly instances: readonly Metadata[];
}

export function comparisonOf(spec: RolloutSpec, traffic: StepTraffic): Comparison {
  return traffic.compare(spec, spec.percent === 100 ? (spec.baseline ?? NO_BASELINE) : undefined);
}

/** @returns `undefined` when it stays as it is */
export function advanced(spec: RolloutSpec, facts: RolloutFacts): RolloutSpec | undefined {
  const { wallMs: changedAtMs, nowMs, traffic } = facts;
  const { verdict } = comparisonOf(spec, traffic);
  if (verdict.kind === "fail") return withdrawn(spec, "rolled-back", verdict.why, changedAtMs);
  if (facts.goneMs >= MAX_GONE_MS) {
    const why = "the new version has had no healthy instance for a minute";
    return withdrawn(spec, "rolled-back", why, changedAtMs);
  }
  if (spec.state === "delivering" && facts.isDelivered)
    return { ...spec, state: "observing", changedAtMs };
  const isDue = spec.state === "observing" && nowMs - traffic.sinceMs >= spec.stepTimeMs;
  if (!isDue || verdict.kind !== "pass") return undefined;
  const step = spec.step + 1;
  const percent = spec.steps[step];
  if (percent === undefined)
    return promoted(spec, "every step passed", facts.instances, changedAtMs);
  const baseline = traffic.addedTo(spec.baseline ?? NO_BASELINE);
  return { ...spec, state: "delivering", step, percent, baseline, changedAtMs };
}

/** Retires the other versions that there are now. Later ones get requests as they would without a rollout. */
export function promoted(
  spec: RolloutSpec,
  reason: string,
  instances: readonly Metadata[],
  wallMs: number,
): RolloutSpec {
  const others = instances
    .filter((one) => !hasLabels(one, spec.to))
    .map((one) => Object.fromEntries(Object.keys(spec.to).map((key) => [key, one.get(key) ?? ""])));
  return { ...ended(spec, others, reason, wallMs), state: "promoted" };
}

/** Retires the new version. */
export function withdrawn(
  spec: RolloutSpec,
  state: "rolled-back" | "aborted",
  reason: string,
  wallMs: number,
): RolloutSpec {
  return { ...ended(spec, [spec.to], reason, wallMs), state };
}

function ended(spec: RolloutSpec, more: readonly Labels[], reason: string, changedAtMs: number) {
  const all = [...(spec.retired ?? []), ...more];
  const retired = [...new Map(all.map((labels) => [labelsText(labels), labels])).values()];
  return { ...spec, percent: undefined, baseline: undefined, retired, reason, changedAtMs };
}
