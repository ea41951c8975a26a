import { hash64 } from "../../shared/core/hash.ts";

/** The number of bits in a safe JavaScript integer. */
const BITS = 53;

/**
 * Returns the epoch for one run of a replica. The replica id is hashed in, because two replicas may start in the same
 * millisecond and agents carry versions between replicas. Collisions have a probability of 2^-53.
 */
export function epochOfRun(replicaId: string, originEpoch: number): number {
  return Number(BigInt.asUintN(BITS, hash64(`${replicaId}@${originEpoch}`)));
}
