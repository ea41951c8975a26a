import type { Metadata } from "../../shared/core/instance.ts";
import { hasLabels } from "./label-subset.ts";
import type { Labels, RolloutTraffic } from "./route-spec.ts";

/** An instance's role in a rollout. `fresh`: the new version. `waiting`: its automatic rollout has not begun. */
export type RolloutRole = "fresh" | "old" | "retired" | "waiting";

export interface RolloutVersions extends Pick<RolloutTraffic, "to" | "retired"> {
  readonly from?: readonly Labels[] | undefined;
}

export function roleOf(
  { to, retired = [], from }: RolloutVersions,
  metadata: Metadata,
): RolloutRole {
  if (hasLabels(metadata, to)) return "fresh";
  const isAmong = (all: readonly Labels[]): boolean => all.some((one) => hasLabels(metadata, one));
  if (isAmong(retired)) return "retired";
  return from === undefined || isAmong(from) ? "old" : "waiting";
}
