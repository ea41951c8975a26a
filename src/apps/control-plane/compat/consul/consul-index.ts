import { crc32 } from "node:zlib";

/**
 * The number of distinct body hashes. A Consul index has a count of seconds in its high bits and a hash of the body in
 * its low bits. It therefore increases, and any replica can tell whether a client has the current body. The index fits
 * a JavaScript number until 2076.
 */

const HASHES = 2 ** 22;

/** Keeps indexes above those of release 0.1, which counted microseconds. */
const FIRST_TICK = 2 ** 29;
const FIRST_TICK_MS = Date.UTC(2026, 0);

export function hashOfBody(body: Buffer): number {
  return crc32(body) % HASHES;
}

export function bodyHashOfIndex(index: number): number {
  return index % HASHES;
}

/** @param above an exclusive lower bound for the result */
export function buildConsulIndex(hash: number, wallMs: number, above: number): number {
  const tick = Math.max(
    FIRST_TICK + Math.floor(Math.max(0, wallMs - FIRST_TICK_MS) / 1_000),
    Math.floor(above / HASHES) + 1,
  );
  return tick * HASHES + hash;
}
