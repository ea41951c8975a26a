import { endpointRank, ORDINARY_RANK } from "../../../../balancing/core/endpoint-class.ts";
import { hasLabels, labelsText } from "../../../../routing/core/label-subset.ts";
import {
  type RolloutRole,
  type RolloutVersions,
  roleOf,
} from "../../../../routing/core/rollout-roles.ts";
import type { Labels } from "../../../../routing/core/route-spec.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { RolloutSpec } from "./rollout-spec.ts";

export type RolloutInstance = Pick<Endpoint, "metadata" | "state" | "weight" | "firstRegistered">;

/** Limited because agents match every instance against each retired version. The oldest unused ones are dropped. */
const MAX_RETIRED = 50;

export function instancesInRole<One extends RolloutInstance>(
  spec: RolloutVersions,
  role: RolloutRole,
  members: readonly One[],
): One[] {
  return members.filter(({ metadata }) => roleOf(spec, metadata) === role);
}

export function isHealthy(member: RolloutInstance): boolean {
  return endpointRank(member) === ORDINARY_RANK;
}

export function hasHealthyInstance(
  spec: RolloutVersions,
  role: RolloutRole,
  members: readonly RolloutInstance[],
): boolean {
  return instancesInRole(spec, role, members).some(isHealthy);
}

export function instancesWithLabels<One extends RolloutInstance>(
  labels: Labels,
  members: readonly One[],
): One[] {
  return members.filter(({ metadata }) => hasLabels(metadata, labels));
}

/** Returns the instances' distinct label values for `keys`, in order of first registration. */
export function versionsOf(keys: readonly string[], members: readonly RolloutInstance[]): Labels[] {
  return distinctVersions(
    members
      .toSorted((a, b) => (a.firstRegistered ?? 0) - (b.firstRegistered ?? 0))
      .map(({ metadata }) => Object.fromEntries(keys.map((key) => [key, metadata.get(key) ?? ""]))),
  );
}

export function distinctVersions(all: readonly Labels[]): Labels[] {
  return [...new Map(all.map((labels) => [labelsText(labels), labels])).values()];
}

export function withoutVersions(all: readonly Labels[], others: readonly Labels[]): Labels[] {
  const texts = new Set(others.map(labelsText));
  return all.filter((labels) => !texts.has(labelsText(labels)));
}

/** Drops the versions that share an instance with `to`. An instance can be both `track=canary` and `version=v3`. */
export function versionsDisjointFrom(
  to: Labels,
  all: readonly Labels[],
  members: readonly RolloutInstance[],
): Labels[] {
  const fresh = instancesWithLabels(to, members);
  return withoutVersions(all, [to]).filter(
    (labels) => instancesWithLabels(labels, fresh).length === 0,
  );
}

/** Returns the retired versions with `more` appended, oldest first and limited in number. */
export function appendRetiredVersions(
  { retired = [] }: Pick<RolloutSpec, "retired">,
  more: readonly Labels[],
  members: readonly RolloutInstance[],
): Labels[] {
  const all = [...withoutVersions(retired, more), ...distinctVersions(more)];
  const gone = all.filter((labels) => instancesWithLabels(labels, members).length === 0);
  return withoutVersions(
    all,
    withoutVersions(gone, more).slice(0, Math.max(0, all.length - MAX_RETIRED)),
  );
}
