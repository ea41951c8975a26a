import { crc32 } from "node:zlib";

/**
 * Consul's index of an answer: a count of seconds above a hash of the body. Clients see it grow, and a replica knows from
 * the index that another one gave whether the client has its body. It fits a JavaScript number until 2076.
 */

const HASHES = 2 ** 22;

/** Keeps indexes above those of release 0.1, which counted microseconds. */
const FIRST_TICK = 2 ** 29;
const FIRST_TICK_MS = Date.UTC(2026, 0);

export function hashOfBody(body: Buffer): number {
  return crc32(body) % HASHES;
}

export function hashIn(index: number): number {
  return index % HASHES;
}

/** @param above the result is larger */
export function indexOf(hash: number, wallMs: number, above: number): number {
  const tick = Math.max(
    FIRST_TICK + Math.floor(Math.max(0, wallMs - FIRST_TICK_MS) / 1_000),
    Math.floor(above / HASHES) + 1,
  );
  return tick * HASHES + hash;
}
