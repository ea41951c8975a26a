import type { Random } from "./random.ts";

/**
 * Creates a random number generator for the request path. V8 inlines it without allocating, whereas `Math.random`
 * allocates 16 bytes per number. Not cryptographically secure.
 * @param seed any integer; random in production, so that agents do not all make the same picks.
 * Source: Chris Doty-Humphrey, PractRand, sfc32.
 */
export function newFastRandom(seed: number): Random {
  // A typed array holds any 32-bit value without a heap allocation.
  const state = Int32Array.of(seed, 0x9e3779b9 ^ seed, 0x243f6a88, 1);
  const next = (): number => {
    const a = state[0] ?? 0;
    const b = state[1] ?? 0;
    const c = state[2] ?? 0;
    const counter = state[3] ?? 0;
    const sum = (((a + b) | 0) + counter) | 0;
    state[0] = b ^ (b >>> 9);
    state[1] = (c + (c << 3)) | 0;
    state[2] = (((c << 21) | (c >>> 11)) + sum) | 0;
    state[3] = (counter + 1) | 0;
    return (sum >>> 0) / 2 ** 32;
  };
  // Warm up, so that similar seeds produce unrelated sequences.
  for (let round = 0; round < 15; round++) next();
  return next;
}
