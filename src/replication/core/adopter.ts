import { hash32, mix32 } from "../../shared/core/hash.ts";

/**
 * Chooses the live replica that takes over a dead replica's record. With rendezvous hashing, replicas that see the same
 * members agree without an election, and a join or leave moves only that replica's keys.
 * @returns `undefined` if there are no live replicas
 */
export function adopterOf(key: string, replicaIds: Iterable<string>): string | undefined {
  const keyHash = hash32(key);
  let best: string | undefined;
  let bestScore = -1;
  for (const id of replicaIds) {
    const score = mix32(keyHash ^ hash32(id, 1));
    const isBetter = score > bestScore || (score === bestScore && best !== undefined && id > best);
    if (!isBetter) continue;
    best = id;
    bestScore = score;
  }
  return best;
}
