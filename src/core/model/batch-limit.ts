import { invalidArgument } from "./violations.ts";

/** About 100 KiB: well below the largest message, and a few milliseconds of work. */
export const MAX_BATCH = 1_000;

/**
 * Protocols call it before they read a batch: reading 400,000 leases of 3 MB would block for a tenth of a second.
 * @throws MeshError INVALID_ARGUMENT that names `field`
 */
export function limitBatch(count: number, field: string): void {
  if (count <= MAX_BATCH) return;
  const description = `${count} entries are more than ${MAX_BATCH}; send several batches`;
  throw invalidArgument([{ field, description }]);
}
