import { labelsText } from "../../../../core/routing/label-subset.ts";
import { isOver, type RolloutSettings, type RolloutSpec } from "./rollout-spec.ts";
import { adopted, type Scene, started, withdrawn } from "./transitions.ts";
import { isHealthy, retiring, roleOf, versionsOf, withRole } from "./versions.ts";

/** The `rollout` of a Policy. */
export interface RolloutPolicy extends RolloutSettings {
  readonly label: string;
}

/**
 * What a Policy asks of the service's rollout, given its instances.
 * @returns `undefined` when that stays as it is
 */
export function byPolicy(
  spec: RolloutSpec | undefined,
  policy: RolloutPolicy | undefined,
  scene: Scene,
): RolloutSpec | undefined {
  if (policy === undefined) return spec?.from && { ...spec, from: undefined };
  if (spec === undefined) return first(policy, scene);
  const { label, ...settings } = policy;
  const { members } = scene;
  if (!spec.from || ![spec.to, ...spec.from].some((one) => Object.hasOwn(one, label)))
    return withKnown(spec, label, scene);
  const waiting = withRole(spec, "waiting", members).filter(({ state }) => state !== "draining");
  const versions = versionsOf([label], waiting);
  const to = versions.pop();
  if (to === undefined || spec.state === "paused") return undefined;
  const former = isOver(spec)
    ? spec
    : withdrawn(spec, "aborted", `superseded by ${labelsText(to)}`, scene);
  const retired = retiring(former, versions, members);
  const next = started({ ...settings, to }, { ...former, retired }, scene);
  if (withRole(next, "old", members).length > 0) return next;
  // Until it is healthy, the old version may only be restarting.
  return waiting.some(isUp) ? adopted(next, "no other version had an instance", scene) : undefined;
}

/** A version that waits has no weight. */
function isUp({ state }: Scene["members"][number]): boolean {
  return state === "healthy";
}

function first({ label, ...settings }: RolloutPolicy, scene: Scene): RolloutSpec | undefined {
  const from = versionsOf([label], scene.members.filter(isHealthy));
  const to = from.pop();
  if (to === undefined) return undefined;
  const spec = { ...started({ ...settings, to }, undefined, scene), from };
  return adopted(spec, "it was the first version under the Policy", scene);
}

/** The Policy is new, or has another label: the versions that serve now need no rollout. */
function withKnown(spec: RolloutSpec, label: string, { members }: Scene): RolloutSpec | undefined {
  const roles = Object.hasOwn(spec.to, label) ? ["old"] : ["old", "fresh"];
  const unbound = { ...spec, from: undefined };
  const serving = members.filter(({ metadata }) => roles.includes(roleOf(unbound, metadata)));
  const from = versionsOf([label], serving);
  const isEmpty = members.length === 0 || (from.length === 0 && roles.includes("fresh"));
  return isEmpty ? undefined : { ...spec, from };
}
