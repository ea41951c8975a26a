import type { Metadata } from "../../../../core/model/instance.ts";
import { hasLabels, labelsText } from "../../../../core/routing/label-subset.ts";
import type { Labels } from "../../../../core/routing/route-spec.ts";
import {
  hasArrived,
  isOver,
  type RolloutSettings,
  type RolloutSpec,
  settingsOf,
} from "./rollout-spec.ts";
import { adopted, type RolloutContext, started, withdrawn } from "./transitions.ts";
import { retiring, roleOf, versionsOf, withRole, works } from "./versions.ts";

/** The `rollout` of a Policy. */
export interface RolloutPolicy extends RolloutSettings {
  readonly label: string;
  /** The versions that ran when the Policy arrived, until the rollout's `from` has taken their place. */
  readonly running?: readonly Labels[] | undefined;
}

/** Whether an instance has to wait for its rollout. */
export function isWaiting(
  spec: RolloutSpec | undefined,
  policy: RolloutPolicy | undefined,
  metadata: Metadata,
): boolean {
  if (spec?.from !== undefined) return roleOf(spec, metadata) === "waiting";
  const known = policy?.running && [...policy.running, ...(spec ? [spec.to] : [])];
  return known?.every((labels) => !hasLabels(metadata, labels)) ?? false;
}

/**
 * What a Policy asks of the service's rollout, given its instances.
 * @returns `undefined` when that stays as it is
 */
export function byPolicy(
  spec: RolloutSpec | undefined,
  policy: RolloutPolicy | undefined,
  context: RolloutContext,
): RolloutSpec | undefined {
  if (policy === undefined) return spec?.from && { ...spec, from: undefined };
  const { label } = policy;
  const { members } = context;
  if (!spec?.from || ![spec.to, ...spec.from].some((one) => Object.hasOwn(one, label))) {
    const earlier = members.filter(({ metadata }) => !isWaiting(undefined, policy, metadata));
    const then = earlier.some(isUp) ? { ...context, members: earlier } : context;
    return spec === undefined ? first(policy, then) : withKnown(spec, label, then);
  }
  const waiting = withRole(spec, "waiting", members).filter(({ state }) => state !== "draining");
  const versions = versionsOf([label], waiting);
  const to = versions.pop();
  if (to === undefined || spec.state === "paused" || isStandingIn(spec, context)) return undefined;
  const former = isOver(spec)
    ? spec
    : withdrawn(spec, "aborted", `superseded by ${labelsText(to)}`, context);
  const retired = retiring(former, versions, members);
  const next = started({ ...settingsOf(policy), to }, { ...former, retired }, context);
  if (withRole(next, "old", members).length > 0) return next;
  // Until it is healthy, the old version may only be restarting.
  return waiting.some(isUp)
    ? adopted(next, "no other version had an instance", context)
    : undefined;
}

/** A version that has not passed serves in place of the old one, which may return. It must not become the next yardstick. */
function isStandingIn(spec: RolloutSpec, { members }: RolloutContext): boolean {
  if (hasArrived(spec) ? works(spec, "fresh", members) : works(spec, "old", members)) return false;
  const standIns = hasArrived(spec) ? (["retired"] as const) : (["fresh", "retired"] as const);
  if (!standIns.some((role) => works(spec, role, members))) return false;
  const mayReturn = withRole(spec, hasArrived(spec) ? "fresh" : "old", members).length > 0;
  return mayReturn || (!isOver(spec) && spec.percent !== 100);
}

/** A version that waits has no weight. */
function isUp({ state }: RolloutContext["members"][number]): boolean {
  return state === "healthy";
}

function first(policy: RolloutPolicy, context: RolloutContext): RolloutSpec | undefined {
  const from = versionsOf([policy.label], context.members.filter(isUp));
  const to = from.pop();
  if (to === undefined) return undefined;
  const spec = { ...started({ ...settingsOf(policy), to }, undefined, context), from };
  return adopted(spec, "it was the first version under the Policy", context);
}

/** The Policy is new, or has another label: the versions that serve now need no rollout. */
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
