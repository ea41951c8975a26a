/** Finds the instances in which two registries differ: first by the checksums of buckets, then by the hashes of states. */
import type { Registry } from "../../registry/core/registry.ts";
import {
  BUCKET_COUNT,
  bucketOf,
  isBucketEqual,
  versionHashOf,
} from "../../registry/core/table-digest.ts";
import type { DifferencesSelection, MissingSelection, StateEntry } from "./messages.ts";
import type { RecentChanges } from "./recent-changes.ts";

/** The checksums of a replica that has nothing. */
export const NO_SUMS = new Int32Array(2 * BUCKET_COUNT);

/** A larger table is sent in several steps, because selecting its states in one turn would hold the event loop. */
const MAX_WHOLE_STATES = 20_000;

/** These buckets hold about 30,000 instances in the largest table. */
export const BUCKETS_PER_STEP = BUCKET_COUNT / 8;

export interface Differences {
  readonly entries: readonly StateEntry[];
  /** The buckets of which the requester must list its states. */
  readonly differing: readonly number[];
  /** Whether the requester may also have states that this replica lacks. */
  readonly isDifferent: boolean;
}

/** Answers the first step of a comparison. A request without `narrowing` gets whole buckets. */
export function differencesFrom(
  registry: Registry,
  { sums: theirs, narrowing }: DifferencesSelection,
  recent: RecentChanges,
): Differences {
  const ours = registry.tombstones.sumsAfter(narrowing?.endedAfterHlc ?? 0);
  const unequal = Array.from({ length: BUCKET_COUNT }, (_, bucket) => bucket).filter(
    (bucket) =>
      !isBucketEqual(bucket, ours, theirs) && !recent.isAfter(bucket, narrowing?.positions ?? []),
  );
  const isSmall = registry.instanceCount + registry.tombstones.size <= MAX_WHOLE_STATES;
  const isWhole = (bucket: number): boolean =>
    narrowing === undefined || (isSmall && isBucketEqual(bucket, theirs, NO_SUMS));
  const hasAny = (bucket: number): boolean => !isBucketEqual(bucket, registry.digest.sums, NO_SUMS);
  return {
    entries: entriesIn(registry, unequal.filter(isWhole)),
    differing: unequal.filter((bucket) => !isWhole(bucket) && hasAny(bucket)),
    isDifferent: unequal.length > 0,
  };
}

/** Lists this replica's states in the buckets, in requests of about `maxHashes` hashes. */
export function listHeld(
  registry: Registry,
  buckets: readonly number[],
  maxHashes: number,
): MissingSelection[] {
  const byBucket = Map.groupBy(entriesIn(registry, buckets), ({ service, id }) =>
    bucketOf(service, id),
  );
  const requests: { kind: "missing"; buckets: number[]; held: number[] }[] = [];
  for (const bucket of buckets) {
    const entries = byBucket.get(bucket) ?? [];
    let last = requests.at(-1);
    if (last === undefined || last.held.length + entries.length > maxHashes) {
      last = { kind: "missing", buckets: [], held: [] };
      requests.push(last);
    }
    last.buckets.push(bucket);
    for (const { id, state } of entries) last.held.push(versionHashOf(id, state));
  }
  return requests;
}

/** Answers the second step of a comparison. */
export function missingFrom(registry: Registry, { buckets, held }: MissingSelection): StateEntry[] {
  const known = new Set(held);
  return entriesIn(registry, buckets).filter(
    ({ id, state }) => !known.has(versionHashOf(id, state)),
  );
}

/** Instances precede tombstones, so that agents learn of a replacement before the removal. */
function entriesIn({ services, tombstones }: Registry, buckets: readonly number[]): StateEntry[] {
  const entries: StateEntry[] = [];
  if (buckets.length === 0) return entries;
  const wanted = new Set(buckets);
  for (const { key: service, records } of services.values())
    for (const record of records.values())
      if (wanted.has(bucketOf(service, record.id)))
        entries.push({ service, id: record.id, state: record.state });
  for (const entry of tombstones.values())
    if (wanted.has(bucketOf(entry.service, entry.id))) entries.push(entry);
  return entries;
}
