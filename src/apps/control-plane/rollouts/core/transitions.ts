import type { Labels } from "../../../../core/routing/route-spec.ts";
import { hasArrived, type RolloutPlan, type RolloutSpec } from "./rollout-spec.ts";
import {
  apartFrom,
  distinct,
  isHealthy,
  type Member,
  membersOf,
  retiring,
  versionsOf,
  without,
  withRole,
} from "./versions.ts";

/** The inputs for starting or ending a rollout, whether by a command or by a verdict. */

export interface RolloutContext {
  readonly wallMs: number;
  readonly members: readonly Member[];
  /** Old versions that this replica saw during the rollout. They may be down now. */
  readonly seen?: readonly Labels[];
}

/** @param former the service's previous, finished rollout. The versions that it retired stay retired. */
export function started(
  plan: RolloutPlan,
  former: RolloutSpec | undefined,
  { members, wallMs }: RolloutContext,
): RolloutSpec {
  const { to } = plan;
  const kept = apartFrom(to, former?.retired ?? [], members);
  const known = former?.from && [...former.from, ...(hasArrived(former) ? [former.to] : [])];
  // Detect a manual redeployment of the replaced version. If it stayed retired, the new version would get all requests.
  const isBack =
    former?.state === "promoted" &&
    withRole({ to, retired: kept, from: known }, "old", members).length === 0;
  const replaced = isBack ? (former.retired?.slice(-1) ?? []) : [];
  const serving = apartFrom(to, replaced, members).filter((one) =>
    membersOf(one, members).some(isHealthy),
  );
  return {
    ...plan,
    ...{ state: "delivering", step: 0, percent: plan.steps[0] },
    retired: without(kept, serving),
    from: known && without(distinct([...known, ...serving]), [to]),
    // The start time identifies the rollout, and orders it after the previous rollout despite clock skew.
    startedAtMs: Math.max(wallMs, (former?.startedAtMs ?? -1) + 1),
    changedAtMs: wallMs,
  };
}

/** Ends the rollout and retires the old versions. Later versions receive requests as if there were no rollout. */
export function promoted(spec: RolloutSpec, reason: string, context: RolloutContext): RolloutSpec {
  const { members, seen = [] } = context;
  const present = versionsOf(Object.keys(spec.to), withRole(spec, "old", members));
  const old = [...(spec.from ?? []), ...seen, ...present];
  const retired = apartFrom(spec.to, retiring(spec, old, members), members);
  return { ...ended(spec, reason, context), state: "promoted", retired, from: spec.from && [] };
}

/** Ends the rollout and retires the new version. */
export function withdrawn(
  spec: RolloutSpec,
  state: "rolled-back" | "aborted",
  reason: string,
  context: RolloutContext,
): RolloutSpec {
  return {
    ...ended(spec, reason, context),
    state,
    retired: retiring(spec, [spec.to], context.members),
  };
}

/** Ends the rollout without retiring any version, because no comparison took place. */
export function adopted(spec: RolloutSpec, reason: string, context: RolloutContext): RolloutSpec {
  return { ...ended(spec, reason, context), state: "adopted" };
}

/** Returns the rollout with the `replaced` versions no longer retired, to undo a promotion. */
export function withRevived(spec: RolloutSpec, replaced: readonly Labels[]): RolloutSpec {
  const from = spec.from && distinct([...spec.from, ...replaced]);
  return { ...spec, retired: without(spec.retired ?? [], replaced), from };
}

function ended(spec: RolloutSpec, reason: string, { wallMs }: RolloutContext): RolloutSpec {
  return { ...spec, percent: undefined, baseline: undefined, reason, changedAtMs: wallMs };
}
