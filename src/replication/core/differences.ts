import type { Registry } from "../../registry/core/registry.ts";
import { BUCKET_COUNT, bucketOf } from "../../registry/core/table-digest.ts";
import type { StateEntry } from "./messages.ts";

/** Returns the instances and tombstones of all buckets whose checksums differ from another replica's. */
export function differencesFrom(
  { digest, services, tombstones }: Registry,
  theirs: Int32Array,
): StateEntry[] {
  const differs = Array.from({ length: BUCKET_COUNT }, (_, i) => digest.differs(i, theirs));
  if (!differs.includes(true)) return [];
  const entries: StateEntry[] = [];
  for (const { key: service, records } of services.values()) {
    for (const { id, state } of records.values())
      if (differs[bucketOf(service, id)] === true) entries.push({ service, id, state });
  }
  for (const entry of tombstones.values())
    if (differs[bucketOf(entry.service, entry.id)] === true) entries.push(entry);
  return entries;
}
