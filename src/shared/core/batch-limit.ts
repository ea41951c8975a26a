import { invalidArgument } from "./violations.ts";

/** The maximum entries per batch. About 100 KiB: well below the message limit, and a few milliseconds of work. */
export const MAX_BATCH = 1_000;

/**
 * Rejects an oversized batch. Call before parsing the batch: 400,000 leases (3 MB) would block for 100 ms.
 * @throws MeshError INVALID_ARGUMENT that names `field`
 */
export function checkBatchLimit(count: number, field: string): void {
  if (count <= MAX_BATCH) return;
  const description = `${count} entries are more than ${MAX_BATCH}; send several batches`;
  throw invalidArgument([{ field, description }]);
}
