import type {
  OperationComparison,
  RolloutStatus,
  VersionFigures,
} from "../../../gen/weir/v1/route.ts";
import { labelsText } from "../../../routing/core/label-subset.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { compareStepTraffic, lacksEvidence } from "./core/rollout.ts";
import { isPromotedOrAdopted, isRolloutFinished } from "./core/rollout-spec.ts";
import {
  countSuccesses,
  NO_SAMPLE,
  quantileMs,
  type RequestSample,
  sumSamples,
} from "./core/sample.ts";
import type { VersionComparison } from "./core/step-traffic.ts";
import { hasHealthyInstance, instancesInRole } from "./core/versions.ts";
import type { FollowedRollout } from "./followed-rollout.ts";
import { describeProgress, describeRetiredInUse, type ProgressFacts } from "./rollout-detail.ts";
import type { Rollouts } from "./rollouts.ts";

const MAX_NAMED = 5;

const MAX_OPERATIONS = 10;

/** Builds a rollout's status from local state, leaving `waitsFor` and `exceptions` empty. */
export function buildRolloutStatus(
  service: ServiceKey,
  rollout: FollowedRollout,
  rollouts: Pick<Rollouts, "clock" | "endpointsOf" | "whyOverruled">,
): RolloutStatus {
  const { clock } = rollouts;
  const members = rollouts.endpointsOf(service);
  const { spec, traffic } = rollout;
  const nowMs = clock.nowMs();
  const comparison = compareStepTraffic(spec, traffic, nowMs);
  const { verdict } = comparison;
  const facts = { service, rollout, verdict, members, nowMs };
  const isDue = spec.state === "observing" && nowMs - traffic.sinceMs >= spec.stepTimeMs;
  const isLacking = lacksEvidence(verdict, traffic, nowMs);
  const state = isDue && isLacking ? "too-few-requests" : spec.state;
  const isStuck =
    isDue && (isLacking || verdict.kind === "fail" || !hasHealthyInstance(spec, "fresh", members));
  const overruled = isRolloutFinished(spec) ? undefined : rollouts.whyOverruled(service, spec.to);
  const isLate = clock.wallMs() - spec.changedAtMs >= spec.stepTimeoutMs;
  const isHeld =
    !isRolloutFinished(spec) &&
    verdict.kind === "fail" &&
    !hasHealthyInstance(spec, "old", members);
  const percent = spec.percent ?? (isPromotedOrAdopted(spec) ? 100 : 0);
  return {
    ...splitServiceKey(service),
    to: labelsText(spec.to),
    state,
    detail: [
      overruled ?? describeProgress(facts),
      ...truncateStatusLines(describeRetiredInUse(facts)),
    ].join("; "),
    steps: [...spec.steps],
    step: spec.step,
    percent,
    servedPercent: servedPercentOf(facts, percent),
    isOver: isRolloutFinished(spec),
    isStalled: isHeld || (isLate && (isStuck || state === "delivering" || overruled !== undefined)),
    startedAtMs: spec.startedAtMs,
    changedAtMs: spec.changedAtMs,
    newVersion: statsOf(sumSamples(comparison.fresh)),
    oldVersion: statsOf(sumSamples(comparison.old)),
    operations: operationsOf(comparison),
    waitsFor: [],
    exceptions: [],
  };
}

export async function statusWithPendingAgents(
  service: ServiceKey,
  rollout: FollowedRollout,
  rollouts: Rollouts,
): Promise<RolloutStatus> {
  const status = buildRolloutStatus(service, rollout, rollouts);
  const stored = rollouts.storedOf(service);
  if (stored === undefined) return status;
  const lacking = await rollouts.waitForAgentsToApply(service, stored, 0);
  const waitsFor = truncateStatusLines(
    lacking.map(({ agentId, detail }) => `${agentId}: ${detail}`),
  );
  return { ...status, waitsFor };
}

export function truncateStatusLines(lines: readonly string[]): string[] {
  const more = lines.length - MAX_NAMED;
  return more > 0 ? [...lines.slice(0, MAX_NAMED), `${more} more`] : [...lines];
}

/**
 * Returns the percentage of traffic that the new version really gets, allowing for unhealthy versions. After a
 * withdrawal (`percent` is 0), the percentage is measured.
 */
function servedPercentOf(
  { rollout: { spec, use }, members, nowMs }: ProgressFacts,
  percent: number,
): number {
  if (!hasHealthyInstance(spec, "fresh", members)) return 0;
  if (!hasHealthyInstance(spec, "old", members)) return 100;
  const ended = percent === 0 ? use.of(instancesInRole(spec, "fresh", members), nowMs).ended : 0;
  return ended === 0 ? percent : Math.ceil((100 * ended) / use.of(members, nowMs).ended);
}

/** Lists the operation that the verdict names first, then the busiest. Unnamed operations are omitted. */
function operationsOf({ fresh, old, verdict }: VersionComparison): OperationComparison[] {
  const first = verdict.kind === "pass" ? undefined : verdict.operation;
  const rank = ([name, { requests }]: [string, RequestSample]): number =>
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

function statsOf(sample: RequestSample): VersionFigures {
  const { requests, failed } = sample;
  const ms = (quantile: number): number => Number(quantileMs(sample, quantile).toPrecision(3));
  const clientErrors = Math.max(0, requests - failed - countSuccesses(sample));
  return { requests, failed, clientErrors, p50Ms: ms(0.5), p90Ms: ms(0.9) };
}
