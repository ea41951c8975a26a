import { hasLabels, labelsText } from "../../../../routing/core/label-subset.ts";
import { roleOf } from "../../../../routing/core/rollout-roles.ts";
import type { Labels } from "../../../../routing/core/route-spec.ts";
import type { Metadata } from "../../../../shared/core/instance.ts";
import {
  isPromotedOrAdopted,
  isRolloutFinished,
  type RolloutSettings,
  type RolloutSpec,
  withDefaultSettings,
} from "./rollout-spec.ts";
import {
  type RolloutContext,
  toAdoptedRollout,
  toFirstRelease,
  toStartedRollout,
  toSupersededRollout,
} from "./transitions.ts";
import {
  appendRetiredVersions,
  hasHealthyInstance,
  instancesInRole,
  versionsOf,
  withoutVersions,
} from "./versions.ts";

/** The `rollout` field of a Policy. */
export interface RolloutPolicy extends RolloutSettings {
  readonly label: string;
  /** The versions that were running when the Policy arrived. Used until the rollout's `from` is set. */
  readonly running?: readonly Labels[] | undefined;
}

/** Whether an instance's version must wait for its own rollout before it receives traffic. */
export function isWaitingForRollout(
  spec: RolloutSpec | undefined,
  policy: RolloutPolicy | undefined,
  metadata: Metadata,
): boolean {
  if (spec?.from !== undefined) return roleOf(spec, metadata) === "waiting";
  const known = policy?.running && [...policy.running, ...(spec ? [spec.to] : [])];
  return known?.every((labels) => !hasLabels(metadata, labels)) ?? false;
}

/** Returns `undefined` if the rollout needs no change. */
export function nextRolloutUnderPolicy(
  spec: RolloutSpec | undefined,
  policy: RolloutPolicy | undefined,
  context: RolloutContext,
): RolloutSpec | undefined {
  if (policy === undefined) return spec?.from && { ...spec, from: undefined };
  const { label } = policy;
  const { members } = context;
  if (!spec?.from || ![spec.to, ...spec.from].some((one) => Object.hasOwn(one, label))) {
    const earlier = members.filter(
      ({ metadata }) => !isWaitingForRollout(undefined, policy, metadata),
    );
    const then = earlier.some(isUp) ? { ...context, members: earlier } : context;
    return spec === undefined ? adoptFirstVersion(policy, then) : withKnown(spec, label, then);
  }
  const waiting = instancesInRole(spec, "waiting", members).filter(
    ({ state }) => state !== "draining",
  );
  const versions = versionsOf([label], waiting);
  const to = versions.pop();
  if (to === undefined || spec.state === "paused") return undefined;
  if (isStandingIn(spec, context) && !context.isFailingAlone) return undefined;
  const former = toSupersededRollout(spec, to, context);
  const retired = appendRetiredVersions(former, versions, members);
  const next = toStartedRollout(
    { ...withDefaultSettings(policy), to },
    { ...former, retired },
    context,
  );
  if (instancesInRole(next, "old", members).length > 0) return next;
  // Wait for a healthy new version, because the old version may only be restarting.
  return waiting.some(isUp) ? toFirstRelease(next) : undefined;
}

/**
 * Whether an unproven version is serving in place of the old version, which may still return. Such a version must not
 * become the next rollout's baseline.
 */
function isStandingIn(spec: RolloutSpec, { members }: RolloutContext): boolean {
  if (
    isPromotedOrAdopted(spec)
      ? hasHealthyInstance(spec, "fresh", members)
      : hasHealthyInstance(spec, "old", members)
  )
    return false;
  const standIns = isPromotedOrAdopted(spec)
    ? (["retired"] as const)
    : (["fresh", "retired"] as const);
  if (!standIns.some((role) => hasHealthyInstance(spec, role, members))) return false;
  const mayReturn =
    instancesInRole(spec, isPromotedOrAdopted(spec) ? "fresh" : "old", members).length > 0;
  return mayReturn || (!isRolloutFinished(spec) && spec.percent !== 100);
}

/** Checks only the health state, because a version that waits for its rollout has the weight 0. */
function isUp({ state }: RolloutContext["members"][number]): boolean {
  return state === "healthy";
}

function adoptFirstVersion(
  policy: RolloutPolicy,
  context: RolloutContext,
): RolloutSpec | undefined {
  const all = versionsOf([policy.label], context.members);
  const from = versionsOf([policy.label], context.members.filter(isUp));
  const to = from.pop();
  if (to === undefined) return undefined;
  // An earlier version that becomes healthy late must not replace this one.
  const earlier = all.slice(0, all.map(labelsText).indexOf(labelsText(to)));
  const spec = {
    ...toStartedRollout({ ...withDefaultSettings(policy), to }, undefined, context),
    from,
    retired: appendRetiredVersions({}, withoutVersions(earlier, from), context.members),
  };
  const wasRunning = policy.running?.some((one) => labelsText(one) === labelsText(to));
  return !wasRunning && from.length === 0
    ? toFirstRelease(spec)
    : toAdoptedRollout(spec, "it was the first version under the Policy", context);
}

/** Marks the running versions as needing no rollout. Used after the Policy was added or its label changed. */
function withKnown(
  spec: RolloutSpec,
  label: string,
  { members }: RolloutContext,
): RolloutSpec | undefined {
  const roles = Object.hasOwn(spec.to, label) ? ["old"] : ["old", "fresh"];
  const unbound = { ...spec, from: undefined };
  const serving = members.filter(({ metadata }) => roles.includes(roleOf(unbound, metadata)));
  const from = versionsOf([label], serving);
  const isEmpty = members.length === 0 || (from.length === 0 && roles.includes("fresh"));
  return isEmpty ? undefined : { ...spec, from };
}
