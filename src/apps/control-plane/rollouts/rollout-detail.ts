import { labelsText } from "../../../routing/core/label-subset.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { isLongLived } from "./core/recent-use.ts";
import { failsTooOften } from "./core/rollout.ts";
import { isAccepted, isFirstRelease, isLastStep, isRolloutFinished } from "./core/rollout-spec.ts";
import { REPORT_DELAY_MS } from "./core/step-time.ts";
import type { VersionComparison } from "./core/step-traffic.ts";
import { canCarry, describeShortage } from "./core/version-instances.ts";
import { hasHealthyInstance, instancesWithLabels, isHealthy } from "./core/versions.ts";
import type { FollowedRollout } from "./followed-rollout.ts";

export interface ProgressFacts {
  readonly service: ServiceKey;
  readonly rollout: FollowedRollout;
  readonly comparison: VersionComparison;
  readonly members: readonly Endpoint[];
  readonly nowMs: number;
}

/** Describes what a rollout is waiting for, or why it has finished. */
export function describeProgress(facts: ProgressFacts): string {
  const { rollout, members, nowMs } = facts;
  const [{ spec }, { verdict }] = [rollout, facts.comparison];
  if (isRolloutFinished(spec)) return spec.reason ?? "";
  const isAlone =
    hasHealthyInstance(spec, "fresh", members) && !hasHealthyInstance(spec, "old", members);
  if (isAlone && verdict.kind === "fail" && !isFirstRelease(spec))
    return `${verdict.why}; the versions are compared again as soon as the old version has a healthy instance`;
  if (spec.state === "delivering") return "waiting until every agent has this share";
  if (spec.state === "paused") return "the share stays, and a failing version is still rolled back";
  if (isAccepted(spec) && hasHealthyInstance(spec, "fresh", members))
    return `${spec.reason}; the share follows the pods while Kubernetes replaces them`;
  const aboutInstances = describeInstances(facts);
  if (aboutInstances !== undefined) return aboutInstances;
  if (rollout.isInOutage(nowMs))
    return "both versions are failing, so the comparison is suspended until one of them recovers";
  const again = spec.reason
    ? `; the versions are compared again, because at 100 % ${spec.reason}`
    : "";
  return missingEvidenceOf(facts) + again;
}

function describeInstances({ rollout, members, comparison }: ProgressFacts): string | undefined {
  const { spec, instances } = rollout;
  if (!hasHealthyInstance(spec, "fresh", members))
    return `no healthy instance has ${labelsText(spec.to)}`;
  if (!canCarry(instances.capacity)) return describeShortage(instances.capacity);
  const isAlone = !hasHealthyInstance(spec, "old", members);
  if (isAlone && failsTooOften(spec, comparison))
    return `no old version is there to compare with, and over ${spec.errorIncrease} % of the new version's requests have failed, so it is not adopted`;
  if (isFirstRelease(spec))
    return `there is no old version, so this one is adopted when it has stayed healthy for the step time, and at least ${REPORT_DELAY_MS / 1_000} s`;
  if (spec.percent === 100) return undefined;
  if (isLastStep(spec)) return "the share follows the pods while Kubernetes replaces them";
  return isAlone ? "the old version has no healthy instance" : undefined;
}

function missingEvidenceOf({
  service,
  rollout,
  comparison,
  members,
  nowMs,
}: ProgressFacts): string {
  const { spec, traffic, use } = rollout;
  const { verdict, isWarmingUp } = comparison;
  if (isWarmingUp)
    return "the new version has been slow, but its instances may still be warming up";
  const hasStopped = traffic.time.hasStopped(nowMs);
  const leftMs = spec.stepTimeMs - (nowMs - traffic.sinceMs);
  const isUndecided = leftMs <= 0 && verdict.kind === "undecided";
  const byHand = `check the new version yourself and run \`weir rollout promote ${service}\` or \`weir rollout abort ${service}\``;
  if ((isUndecided || hasStopped) && isLongLived(use.of(members, nowMs)))
    return `the traffic consists of long-lived connections or streams, and too few of them end to compare the versions; make the clients reconnect regularly, or ${byHand}`;
  if (hasStopped && verdict.kind === "pass")
    return `the new version's traffic has stopped, and time without traffic does not count towards the step; send more requests, or ${byHand}`;
  if (!isUndecided)
    return `the step lasts at least ${Math.ceil(traffic.time.leftMs / 1_000)} s more`;
  const of = verdict.operation === undefined ? "" : ` of ${verdict.operation || "no operation"}`;
  return `the requests${of} so far show neither that it is as good, nor that it is worse`;
}

/** Returns one sentence for each retired version that is still in use. */
export function describeRetiredInUse({
  rollout: { spec, use },
  members,
  nowMs,
}: ProgressFacts): string[] {
  const versions = (spec.retired ?? []).map((labels) => ({
    labels,
    own: instancesWithLabels(labels, members),
  }));
  const retired = new Set(versions.flatMap(({ own }) => own));
  const isLastResort = !members.some((member) => isHealthy(member) && !retired.has(member));
  return versions.toReversed().flatMap(({ labels, own }) => {
    const subject = `${labelsText(labels)} is retired but still`;
    if (isLastResort && own.some(isHealthy))
      return `${subject} receives traffic, because only retired versions have healthy instances`;
    const { ended, openSeconds } = use.of(own, nowMs);
    if (isLongLived({ ended, openSeconds }))
      return `${subject} has open connections, which last until their clients reconnect or its instances stop`;
    return ended === 0 ? [] : `${subject} receives traffic`;
  });
}
