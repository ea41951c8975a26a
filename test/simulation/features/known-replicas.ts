import type { SimulatedMesh } from "../world.ts";

/** Whether replica `name` knows of `other`. False if `name` lost its disk, or stopped after `other` had left. */
export function replicaKnowsPeer(
  { replicas }: SimulatedMesh,
  name: string,
  other: string,
): boolean {
  const { plane, formerPeers = [] } = replicas.find((one) => one.name === name) ?? {};
  const members = plane?.admin.cluster()?.members ?? [];
  return members.some(({ id }) => id === other) || formerPeers.includes(other);
}
