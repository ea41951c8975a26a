import type { JetStreamManager } from "nats";
import { noRoom } from "./jetstream-trouble.ts";

/** Before 2.10.12. Source: nats-server, `processJetStreamMsg` in server/stream.go. */
const CHECKS_LATE = /^2\.(\d\.|10\.(\d|1[01])\b)/;

/** What NATS stores beside a value, at most. */
const MESSAGE_BYTES = 512;

/** Runs a write of this many bytes. Rejects as NATS would when there is no room for it. */
export type WithinRoom = <T>(bytes: number, write: () => Promise<T>) => Promise<T>;

/**
 * Older servers store a message that exceeds the account's limit, and then remove it. By then, watchers may have
 * received it, and it may have displaced its predecessor. So they are not sent one.
 */
export async function accountRoom(
  manager: JetStreamManager,
  version: string,
  replicas: number,
): Promise<WithinRoom> {
  const freeBytes = async (): Promise<number> => {
    const account = await manager.getAccountInfo();
    const { limits, storage } = account.tiers?.[replicas === 1 ? "R1" : "R3"] ?? account;
    return limits.max_storage > 0 ? limits.max_storage - storage : Number.POSITIVE_INFINITY;
  };
  if (!CHECKS_LATE.test(version) || (await freeBytes()) === Number.POSITIVE_INFINITY)
    return (_bytes, write) => write();
  let begunBytes = 0;
  let endedBytes = 0;
  return async (bytes, write) => {
    const needed = (bytes + MESSAGE_BYTES) * replicas;
    // What ends while the question is under way may be missing from the answer.
    const countedBytes = endedBytes;
    const free = await freeBytes();
    if (begunBytes - countedBytes + needed > free) throw noRoom("the account's limit is reached");
    begunBytes += needed;
    return write().finally(() => {
      endedBytes += needed;
    });
  };
}
