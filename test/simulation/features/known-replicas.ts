import type { World } from "../world.ts";

/** False when a replica has not heard of another one: it lost its disk, or stopped after the other had said goodbye. */
export function knows({ replicas }: World, name: string, other: string): boolean {
  const { plane, formerPeers = [] } = replicas.find((one) => one.name === name) ?? {};
  const members = plane?.admin.cluster()?.members ?? [];
  return members.some(({ id }) => id === other) || formerPeers.includes(other);
}
