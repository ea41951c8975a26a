import type {
  OperationComparison,
  RolloutStatus,
  VersionFigures,
} from "../../../gen/weir/v1/route.ts";
import { labelsText } from "../../../routing/core/label-subset.ts";
import type { Labels } from "../../../routing/core/route-spec.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { EarlierRelease } from "./core/releases.ts";
import { canRollBack, compareStepTraffic, failsTooOften, lacksEvidence } from "./core/rollout.ts";
import {
  isAccepted,
  isFirstRelease,
  isPromotedOrAdopted,
  isRolloutFinished,
} from "./core/rollout-spec.ts";
import {
  countSuccesses,
  mostlyFails,
  NO_SAMPLE,
  quantileMs,
  type RequestSample,
  sumSamples,
} from "./core/sample.ts";
import { patienceMs } from "./core/step-fit.ts";
import type { VersionComparison } from "./core/step-traffic.ts";
import { canCarry } from "./core/version-instances.ts";
import { hasHealthyInstance, instancesInRole, instancesWithLabels } from "./core/versions.ts";
import type { FollowedRollout } from "./followed-rollout.ts";
import { describeProgress, describeRetiredInUse, type ProgressFacts } from "./rollout-detail.ts";
import type { Rollouts } from "./rollouts.ts";

const MAX_NAMED = 5;

const MAX_OPERATIONS = 10;

/** The range of the time for which a repeated job looks out for its deploy's instances. Within it, the step time applies. */
const DEPLOY_WAIT_MS = { least: 15_000, most: 60_000 };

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
  const facts = { service, rollout, comparison, members, nowMs };
  const isDue =
    spec.state === "observing" && !isAccepted(spec) && nowMs - traffic.sinceMs >= spec.stepTimeMs;
  const isLacking =
    isDue && !isFirstRelease(spec) && lacksEvidence(comparison.verdict, traffic, nowMs);
  const overruled = isRolloutFinished(spec) ? undefined : rollouts.whyOverruled(service, spec.to);
  const isBlocked = spec.state === "delivering" || overruled !== undefined;
  const percent = spec.percent ?? (isPromotedOrAdopted(spec) ? 100 : 0);
  return {
    ...splitServiceKey(service),
    to: labelsText(spec.to),
    state: isLacking ? "too-few-requests" : spec.state,
    detail: [
      overruled ?? describeProgress(facts),
      ...truncateStatusLines(describeRetiredInUse(facts)),
    ].join("; "),
    steps: [...spec.steps],
    step: spec.step,
    percent,
    servedPercent: servedPercentOf(facts, percent),
    isOver: isRolloutFinished(spec),
    isStalled: !isRolloutFinished(spec) && isStalled(facts, { isDue, isBlocked }, clock.wallMs()),
    startedAtMs: spec.startedAtMs,
    changedAtMs: spec.changedAtMs,
    newVersion: statsOf(sumSamples(comparison.fresh)),
    oldVersion: statsOf(sumSamples(comparison.old)),
    operations: operationsOf(comparison),
    waitsFor: [],
    exceptions: [],
  };
}

/** @param step `isDue`: its step time has elapsed. `isBlocked`: its traffic share is not in effect. */
function isStalled(
  { rollout, comparison, members, nowMs }: ProgressFacts,
  step: { readonly isDue: boolean; readonly isBlocked: boolean },
  wallMs: number,
): boolean {
  const { spec, traffic, instances } = rollout;
  const { verdict } = comparison;
  const mayRollBack = canRollBack(spec, members);
  if (verdict.kind === "fail" && !mayRollBack) return true;
  // The time before the new version's first healthy instance belongs to the deploy.
  const waitedMs = Math.min(wallMs - spec.changedAtMs, nowMs - traffic.sinceMs);
  if (step.isBlocked) return waitedMs >= spec.stepTimeoutMs;
  if (!step.isDue || waitedMs < patienceMs(spec, traffic, nowMs)) return false;
  // A version with too few instances is about to be rolled back, and a first release needs no requests.
  if (!canCarry(instances.capacity)) return !mayRollBack;
  if (isFirstRelease(spec)) return failsTooOften(spec, comparison);
  return verdict.kind === "fail" || lacksEvidence(verdict, traffic, nowMs);
}

/** A release counts as a success only while its verdict holds for the instances that have its labels now. */
export function statusOfPresentInstances(
  status: RolloutStatus,
  service: ServiceKey,
  to: Labels,
  rollouts: Rollouts,
): RolloutStatus {
  const rollout = rollouts.followed.get(service);
  if (rollout === undefined || !["promoted", "adopted"].includes(status.state)) return status;
  const { least, most } = DEPLOY_WAIT_MS;
  const deployWaitMs = Math.min(most, Math.max(least, rollout.spec.stepTimeMs));
  const late = rollouts.lateVerdictOn(service, to, status.state);
  // A quick restart behind a running agent leaves no other trace.
  const own = instancesWithLabels(to, rollouts.endpointsOf(service));
  const { ended: requests, failed } = rollout.use.of(own, rollouts.clock.nowMs());
  if (late?.state !== "failing" && mostlyFails({ requests, failed })) {
    const detail = `${failed} of the version's last ${requests} requests failed`;
    return { ...status, state: "failing", detail };
  }
  return { ...status, ...late, isOver: late?.state !== "verifying", deployWaitMs };
}

export function statusOfEarlierRelease(
  service: ServiceKey,
  { spec, state, detail, percent }: EarlierRelease,
): RolloutStatus {
  return {
    ...splitServiceKey(service),
    to: labelsText(spec.to),
    state,
    detail,
    steps: [...spec.steps],
    step: spec.step,
    percent,
    servedPercent: percent,
    isOver: true,
    isStalled: false,
    startedAtMs: spec.startedAtMs,
    changedAtMs: spec.changedAtMs,
    newVersion: statsOf(NO_SAMPLE),
    oldVersion: statsOf(NO_SAMPLE),
    operations: [],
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
