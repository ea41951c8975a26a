import { labelsText } from "../../../../routing/core/label-subset.ts";
import type { Labels } from "../../../../routing/core/route-spec.ts";
import {
  isFirstRelease,
  isPromotedOrAdopted,
  isRolloutFinished,
  type RolloutPlan,
  type RolloutSpec,
} from "./rollout-spec.ts";
import { stepPercent } from "./step-fit.ts";
import {
  appendRetiredVersions,
  distinctVersions,
  instancesInRole,
  instancesWithLabels,
  isHealthy,
  type RolloutInstance,
  versionsDisjointFrom,
  versionsOf,
  withoutVersions,
} from "./versions.ts";

export interface RolloutContext {
  readonly wallMs: number;
  readonly members: readonly RolloutInstance[];
  /** Old versions that this replica saw during the rollout. They may be down now. */
  readonly seen?: readonly Labels[];
  /** The running rollout's version has no old version beside it, and fails too many requests. A repair may replace it. */
  readonly isFailingAlone?: boolean;
}

/** @param former the service's previous, finished rollout. The versions that it retired stay retired. */
export function toStartedRollout(
  plan: RolloutPlan,
  former: RolloutSpec | undefined,
  { members, wallMs }: RolloutContext,
): RolloutSpec {
  const { to } = plan;
  const kept = versionsDisjointFrom(to, former?.retired ?? [], members);
  const known = former?.from && [
    ...former.from,
    ...(isPromotedOrAdopted(former) ? [former.to] : []),
  ];
  // If no old version runs, the version retired last may have been redeployed by hand. That version must serve again,
  // or the new version would get all requests.
  const isBack =
    former?.state === "promoted" &&
    instancesInRole({ to, retired: kept, from: known }, "old", members).length === 0;
  const replaced = isBack ? (former.retired?.slice(-1) ?? []) : [];
  const serving = versionsDisjointFrom(to, replaced, members).filter((one) =>
    instancesWithLabels(one, members).some(isHealthy),
  );
  const started: RolloutSpec = {
    ...plan,
    state: "delivering",
    step: 0,
    retired: withoutVersions(kept, serving),
    from: known && withoutVersions(distinctVersions([...known, ...serving]), [to]),
    // The start time identifies the rollout, and orders it after the previous rollout despite clock skew.
    startedAtMs: Math.max(wallMs, (former?.startedAtMs ?? -1) + 1),
    changedAtMs: wallMs,
  };
  return { ...started, percent: stepPercent(started, members) };
}

/** Ends the rollout and retires the old versions. Later versions receive requests as if there were no rollout. */
export function toPromotedRollout(
  spec: RolloutSpec,
  reason: string,
  context: RolloutContext,
): RolloutSpec {
  const { members, seen = [] } = context;
  const present = versionsOf(Object.keys(spec.to), instancesInRole(spec, "old", members));
  const old = [...(spec.from ?? []), ...seen, ...present];
  const retired = versionsDisjointFrom(spec.to, appendRetiredVersions(spec, old, members), members);
  return {
    ...toEndedRollout(spec, reason, context),
    state: "promoted",
    retired,
    from: spec.from && [],
  };
}

/** Gives a started rollout's version all requests, because the service has no old version. */
export function toFirstRelease(started: RolloutSpec): RolloutSpec {
  return { ...started, step: started.steps.length - 1, percent: 100 };
}

/** Ends the rollout and retires the new version. A first release stays, as the old version of the next one. */
export function toWithdrawnRollout(
  spec: RolloutSpec,
  state: "rolled-back" | "aborted",
  reason: string,
  context: RolloutContext,
): RolloutSpec {
  const ended = { ...toEndedRollout(spec, reason, context), state };
  if (isFirstRelease(spec)) return { ...ended, from: spec.from && [...spec.from, spec.to] };
  return { ...ended, retired: appendRetiredVersions(spec, [spec.to], context.members) };
}

/** Ends a running rollout in favour of a newer version. */
export function toSupersededRollout(
  spec: RolloutSpec,
  by: Labels,
  context: RolloutContext,
): RolloutSpec {
  return isRolloutFinished(spec)
    ? spec
    : toWithdrawnRollout(spec, "aborted", `superseded by ${labelsText(by)}`, context);
}

/** Ends the rollout as "adopted". No version is retired, because the versions were not compared. */
export function toAdoptedRollout(
  spec: RolloutSpec,
  reason: string,
  context: RolloutContext,
): RolloutSpec {
  return { ...toEndedRollout(spec, reason, context), state: "adopted" };
}

/** Returns the rollout with the `replaced` versions no longer retired, to undo a promotion. */
export function unretireVersions(spec: RolloutSpec, replaced: readonly Labels[]): RolloutSpec {
  const from = spec.from && distinctVersions([...spec.from, ...replaced]);
  return { ...spec, retired: withoutVersions(spec.retired ?? [], replaced), from };
}

function toEndedRollout(
  spec: RolloutSpec,
  reason: string,
  { wallMs }: RolloutContext,
): RolloutSpec {
  return { ...spec, percent: undefined, baseline: undefined, reason, changedAtMs: wallMs };
}
