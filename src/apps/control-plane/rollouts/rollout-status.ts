import { type ServiceKey, splitServiceKey } from "../../../core/model/names.ts";
import { labelsText } from "../../../core/routing/label-subset.ts";
import type {
  OperationComparison,
  RolloutStatus,
  VersionFigures,
} from "../../../gen/weir/v1/route.ts";
import type { Verdict } from "./core/analysis.ts";
import { comparisonOf } from "./core/rollout.ts";
import { hasArrived, isOver, type RolloutSpec } from "./core/rollout-spec.ts";
import { NO_SAMPLE, quantileMs, type Sample, successesOf, totalOf } from "./core/sample.ts";
import type { Comparison } from "./core/step-traffic.ts";
import { type Member, works } from "./core/versions.ts";
import type { FollowedRollout } from "./followed-rollout.ts";
import type { Rollouts } from "./rollouts.ts";

/** Agents, or rules, that a status names. */
const MAX_NAMED = 5;

const MAX_OPERATIONS = 10;

/** A rollout as this replica sees it, without asking for agents and rules. */
export function statusOf(
  service: ServiceKey,
  { spec, traffic }: FollowedRollout,
  rollouts: Pick<Rollouts, "clock" | "endpointsOf" | "whyOverruled">,
): RolloutStatus {
  const { clock } = rollouts;
  const members = rollouts.endpointsOf(service);
  const comparison = comparisonOf(spec, traffic);
  const { verdict } = comparison;
  const leftMs = spec.stepTimeMs - (clock.nowMs() - traffic.sinceMs);
  const isDue = spec.state === "observing" && leftMs <= 0;
  const state = isDue && verdict.kind === "undecided" ? "too-few-requests" : spec.state;
  const isStuck = isDue && (verdict.kind !== "pass" || !works(spec, "fresh", members));
  const overruled = isOver(spec) ? undefined : rollouts.whyOverruled(service, spec.to);
  const isLate = clock.wallMs() - spec.changedAtMs >= spec.stepTimeoutMs;
  const isHeld = !isOver(spec) && verdict.kind === "fail" && !works(spec, "old", members);
  const percent = spec.percent ?? (hasArrived(spec) ? 100 : 0);
  return {
    ...splitServiceKey(service),
    to: labelsText(spec.to),
    state,
    detail: overruled ?? detailOf(spec, verdict, members, leftMs),
    steps: [...spec.steps],
    step: spec.step,
    percent,
    servedPercent: servedPercentOf(spec, percent, members),
    isOver: isOver(spec),
    isStalled: isHeld || (isLate && (isStuck || state === "delivering" || overruled !== undefined)),
    startedAtMs: spec.startedAtMs,
    changedAtMs: spec.changedAtMs,
    newVersion: statsOf(totalOf(comparison.fresh)),
    oldVersion: statsOf(totalOf(comparison.old)),
    operations: operationsOf(comparison),
    waitsFor: [],
    exceptions: [],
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
  const waitsFor = named(lacking.map(({ agentId, detail }) => `${agentId}: ${detail}`));
  return { ...status, waitsFor };
}

export function named(lines: readonly string[]): string[] {
  const more = lines.length - MAX_NAMED;
  return more > 0 ? [...lines.slice(0, MAX_NAMED), `${more} more`] : [...lines];
}

/** The share of a version without healthy instances goes to the others. */
function servedPercentOf(spec: RolloutSpec, percent: number, members: readonly Member[]): number {
  if (!works(spec, "fresh", members)) return 0;
  return works(spec, "old", members) ? percent : 100;
}

function detailOf(
  spec: RolloutSpec,
  verdict: Verdict,
  members: readonly Member[],
  leftMs: number,
): string {
  if (isOver(spec)) return spec.reason ?? "";
  const isAlone = works(spec, "fresh", members) && !works(spec, "old", members);
  if (isAlone && verdict.kind === "fail")
    return `${verdict.why}; it is rolled back as soon as the old version has a healthy instance`;
  if (spec.state === "delivering") return "waiting until every agent has this share";
  if (spec.state === "paused") return "the share stays, and a failing version is still rolled back";
  if (!works(spec, "fresh", members)) return `no healthy instance has ${labelsText(spec.to)}`;
  if (isAlone && spec.percent !== 100) return "the old version has no healthy instance";
  const again = spec.reason
    ? `; the versions are compared again, because at 100 % ${spec.reason}`
    : "";
  if (leftMs > 0 || verdict.kind !== "undecided")
    return `the step lasts at least ${Math.max(0, Math.ceil(leftMs / 1_000))} s more${again}`;
  const of = verdict.operation === undefined ? "" : ` of ${verdict.operation || "no operation"}`;
  return `the requests${of} so far show neither that it is as good, nor that it is worse${again}`;
}

/** That of the verdict first, then the busiest. None while the requests name no operation. */
function operationsOf({ fresh, old, verdict }: Comparison): OperationComparison[] {
  const first = verdict.kind === "pass" ? undefined : verdict.operation;
  const rank = ([name, { requests }]: [string, Sample]): number =>
    name === first ? Number.MAX_SAFE_INTEGER : requests;
  return [...fresh]
    .filter(([operation]) => operation !== "")
    .sort((a, b) => rank(b) - rank(a))
    .slice(0, MAX_OPERATIONS)
    .map(([operation, sample]) => ({
      operation,
      newVersion: statsOf(sample),
      oldVersion: statsOf(old.get(operation) ?? NO_SAMPLE),
    }));
}

function statsOf(sample: Sample): VersionFigures {
  const { requests, failed } = sample;
  const ms = (quantile: number): number => Number(quantileMs(sample, quantile).toPrecision(3));
  const clientErrors = Math.max(0, requests - failed - successesOf(sample));
  return { requests, failed, clientErrors, p50Ms: ms(0.5), p90Ms: ms(0.9) };
}
