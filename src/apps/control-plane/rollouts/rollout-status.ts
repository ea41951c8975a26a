import { type ServiceKey, splitServiceKey } from "../../../core/model/names.ts";
import { labelsText } from "../../../core/routing/label-subset.ts";
import type { RolloutStatus, VersionFigures } from "../../../gen/weir/v1/route.ts";
import { quantileMs, type Sample } from "./core/analysis.ts";
import { comparisonOf, isOver } from "./core/rollout.ts";
import type { FollowedRollout } from "./followed-rollout.ts";
import type { Rollouts } from "./rollouts.ts";

/** Agents that a status names. */
const MAX_NAMED = 5;

/** A rollout as this replica sees it, without asking for agents. */
export function statusOf(
  service: ServiceKey,
  rollout: FollowedRollout,
  { clock }: Pick<Rollouts, "clock">,
): RolloutStatus {
  const { spec, traffic } = rollout;
  const { verdict, fresh, old } = comparisonOf(
    { ...spec, percent: spec.steps[spec.step] },
    traffic,
  );
  const observedMs = clock.nowMs() - traffic.sinceMs;
  const isUndecided = spec.state === "observing" && verdict.kind === "undecided";
  const isStarved = isUndecided && observedMs >= spec.stepTimeMs;
  const isStuck = isStarved || spec.state === "delivering";
  const status = {
    ...splitServiceKey(service),
    to: labelsText(spec.to),
    state: isStarved ? "too-few-requests" : spec.state,
    steps: [...spec.steps],
    step: spec.step,
    percent: spec.percent ?? (spec.state === "promoted" ? 100 : 0),
    isOver: isOver(spec),
    isStalled: isStuck && clock.wallMs() - spec.changedAtMs >= spec.stepTimeoutMs,
    startedAtMs: spec.startedAtMs,
    changedAtMs: spec.changedAtMs,
    newVersion: figuresOf(fresh),
    oldVersion: figuresOf(old),
    waitsFor: [],
  };
  return {
    ...status,
    detail: spec.reason ?? detailOf(status, rollout, spec.stepTimeMs - observedMs),
  };
}

/** The same with the agents that do not go by it yet. */
export async function statusWithAgents(
  service: ServiceKey,
  rollout: FollowedRollout,
  rollouts: Rollouts,
): Promise<RolloutStatus> {
  const status = statusOf(service, rollout, rollouts);
  const stored = rollouts.storedOf(service);
  if (stored === undefined) return status;
  const lacking = await rollouts.lacking(service, stored, 0);
  const waitsFor = lacking
    .slice(0, MAX_NAMED)
    .map(({ agentId, detail }) => `${agentId}: ${detail}`);
  if (lacking.length > MAX_NAMED) waitsFor.push(`${lacking.length - MAX_NAMED} more`);
  return { ...status, waitsFor };
}

function detailOf(
  { state, to }: Pick<RolloutStatus, "state" | "to">,
  { healthyCount }: FollowedRollout,
  leftMs: number,
): string {
  if (state === "delivering") return "waiting until every agent has this share";
  if (state === "paused") return "the share stays, and a failing version is still rolled back";
  if (healthyCount === 0) return `no healthy instance has ${to}`;
  if (state === "too-few-requests")
    return "the requests so far show neither that it is as good, nor that it is worse";
  return `the step lasts at least ${Math.max(0, Math.ceil(leftMs / 1_000))} s more`;
}

function figuresOf(sample: Sample): VersionFigures {
  const ms = (quantile: number): number => Number(quantileMs(sample, quantile).toPrecision(3));
  return { requests: sample.requests, failed: sample.failed, p50Ms: ms(0.5), p90Ms: ms(0.9) };
}
