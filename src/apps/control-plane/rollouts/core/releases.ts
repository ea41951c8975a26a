import { labelsText } from "../../../../routing/core/label-subset.ts";
import { roleOf } from "../../../../routing/core/rollout-roles.ts";
import type { Labels } from "../../../../routing/core/route-spec.ts";
import {
  isPromotedOrAdopted,
  isRolloutFinished,
  type PartialRolloutSettings,
  type RolloutPlan,
  type RolloutSpec,
} from "./rollout-spec.ts";
import {
  type RolloutContext,
  toFirstRelease,
  toStartedRollout,
  toSupersededRollout,
} from "./transitions.ts";
import { hasHealthyInstance, instancesInRole, instancesWithLabels, isHealthy } from "./versions.ts";

/** A release is the rollout of one version, and the version's labels are its name. */

export function isReleaseOf(spec: RolloutSpec, to: Labels): boolean {
  return labelsText(spec.to) === labelsText(to);
}

/**
 * Starts a release. A pipeline may repeat the command, so a release that runs or has succeeded stays as it is.
 * @returns the next state, or the reason why the command is rejected
 */
export function startRelease(
  service: string,
  plan: RolloutPlan,
  former: RolloutSpec | undefined,
  context: RolloutContext,
): RolloutSpec | string {
  const { members } = context;
  if (former !== undefined && stands(plan.to, former, members)) return former;
  if (former !== undefined && !isRolloutFinished(former)) {
    if (!context.isFailingAlone)
      return `a rollout of ${service} to ${labelsText(former.to)} is under way; promote or abort it first`;
    const repair = toStartedRollout(plan, toSupersededRollout(former, plan.to, context), context);
    return instancesInRole(repair, "old", members).length > 0 ? repair : toFirstRelease(repair);
  }
  const next = toStartedRollout(plan, former, context);
  if (instancesInRole(next, "old", members).length > 0) return next;
  const healthy = members.filter(({ state }) => state === "healthy");
  const isServing = instancesWithLabels(plan.to, healthy).some(
    ({ metadata }) => !former || ["fresh", "old"].includes(roleOf(former, metadata)),
  );
  return isServing || instancesWithLabels(plan.to, healthy).length === healthy.length
    ? toFirstRelease(next)
    : `the other instances of ${service} are retired or wait for a rollout, so the new version would get all requests at once; start the old version, or end all retirement with \`weir delete rollout ${service}\``;
}

/** A label such as `track=canary` names another build once the promoted instances have gone, and then needs a new rollout. */
function stands(to: Labels, spec: RolloutSpec, members: RolloutContext["members"]): boolean {
  if (!isReleaseOf(spec, to)) return isRolloutFinished(spec) && isIncumbent(to, spec, members);
  if (!isRolloutFinished(spec)) return true;
  if (!isPromotedOrAdopted(spec) || !hasHealthyInstance(spec, "fresh", members)) return false;
  return spec.state === "promoted" || !hasHealthyInstance(spec, "old", members);
}

/** Whether a version is the only old one, and the latest release has not taken its place. */
function isIncumbent(to: Labels, latest: RolloutSpec, members: RolloutContext["members"]): boolean {
  const old = isPromotedOrAdopted(latest) ? [] : instancesInRole(latest, "old", members);
  const healthy = old.filter(isHealthy);
  return healthy.length > 0 && instancesWithLabels(to, healthy).length === healthy.length;
}

/** Whether any of the given settings differs from that of a release that has begun. */
export function hasOtherSettings(spec: RolloutSpec, given: PartialRolloutSettings): boolean {
  return (Object.keys(given) as (keyof PartialRolloutSettings)[]).some(
    (name) => given[name] !== undefined && `${given[name]}` !== `${spec[name]}`,
  );
}

/** What has become of a version whose release is not the latest one. */
export interface EarlierRelease {
  readonly spec: RolloutSpec;
  readonly state: string;
  readonly detail: string;
  /** The version's present share of the traffic. */
  readonly percent: number;
}

/**
 * @param history the service's stored rollouts, newest first
 * @returns `undefined` if the version has had no release that is still known
 */
export function findEarlierRelease(
  to: Labels,
  latest: RolloutSpec,
  history: readonly RolloutSpec[],
  members: RolloutContext["members"],
): EarlierRelease | undefined {
  const own = history.find((one) => isReleaseOf(one, to) && isRolloutFinished(one));
  const isRetired = latest.retired?.some((one) => labelsText(one) === labelsText(to)) === true;
  const later = `the latest rollout is to ${labelsText(latest.to)}`;
  const isUp = instancesWithLabels(to, members).some(isHealthy);
  const hasSuccessor = isRetired
    ? members.some((one) => isHealthy(one) && roleOf(latest, one.metadata) !== "retired")
    : hasHealthyInstance(latest, "fresh", members);
  const rest = isRetired ? 0 : 100 - (latest.percent ?? 0);
  const share = hasSuccessor ? rest : 100;
  const percent = isUp ? share : 0;
  if (own !== undefined && !(isRetired && isPromotedOrAdopted(own)))
    return { spec: own, state: own.state, detail: `${own.reason}; ${later}`, percent };
  // The history is short, and later releases that fail push the serving version out of it.
  if (isIncumbent(to, latest, members)) {
    const detail = `${labelsText(to)} has the traffic as the old version, and ${later}`;
    return { spec: { ...latest, to }, state: "adopted", detail, percent };
  }
  if (!isRetired) return undefined;
  const detail = `${labelsText(to)} is retired, and ${later}; to go back to it, start its rollout`;
  return { spec: own ?? { ...latest, to }, state: "replaced", detail, percent };
}
