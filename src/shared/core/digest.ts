/** Identifies a set of endpoints without listing it. */

export interface EndpointSetDigest {
  readonly count: number;
  /** Sum of the endpoints' hashes modulo 2^64. */
  readonly sum: bigint;
}

export const EMPTY_DIGEST: EndpointSetDigest = Object.freeze({ count: 0, sum: 0n });

export function digestAdd(digest: EndpointSetDigest, hash: bigint): EndpointSetDigest {
  return { count: digest.count + 1, sum: BigInt.asUintN(64, digest.sum + hash) };
}

export function digestRemove(digest: EndpointSetDigest, hash: bigint): EndpointSetDigest {
  return { count: digest.count - 1, sum: BigInt.asUintN(64, digest.sum - hash) };
}

export function digestsEqual(a: EndpointSetDigest, b: EndpointSetDigest): boolean {
  return a.count === b.count && a.sum === b.sum;
}
