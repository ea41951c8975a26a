import type { JetStreamManager } from "nats";
import { natsStorageFullError } from "../../../../shared/nats/jetstream-trouble.ts";

/**
 * Matches NATS versions before 2.10.12, which check the account limit only after storing. Source: nats-server,
 * `processJetStreamMsg` in server/stream.go.
 */
const CHECKS_LATE = /^2\.(\d\.|10\.(\d|1[01])\b)/;

/** The maximum overhead that NATS stores per message. */
const MESSAGE_BYTES = 512;

/** Runs a write of `bytes` bytes, or rejects with NATS's storage error if the account has no room. */
export type QuotaCheckedWrite = <T>(bytes: number, write: () => Promise<T>) => Promise<T>;

/**
 * Creates a client-side check of the account's storage limit. Older NATS servers store an oversized message before
 * removing it. By then, watchers may have received the message, and the key's previous value may be gone.
 */
export async function createAccountQuotaCheck(
  manager: JetStreamManager,
  version: string,
  replicas: number,
): Promise<QuotaCheckedWrite> {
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
    // Writes that finish during the account query may be missing from its result, so they count as pending.
    const countedBytes = endedBytes;
    const free = await freeBytes();
    if (begunBytes - countedBytes + needed > free)
      throw natsStorageFullError("the account's limit is reached");
    begunBytes += needed;
    return write().finally(() => {
      endedBytes += needed;
    });
  };
}
