/** Combines a snapshot and its journal into what the last run knew when it ended. */
import { type RegistrationId, serviceKey } from "../shared/core/names.ts";
import type { DrainEntry } from "./saved-states.ts";
import type { LoadedState, SavedTombstone, SnapshotRecord } from "./store/registry-store.ts";

/** Returns the instances that the last run owned. Of an instance's journal entries, only the latest counts. */
export function savedRecordsOf({ header, records, journal }: LoadedState): SnapshotRecord[] {
  const keyOf = ({ instance: { namespace, service, id } }: SnapshotRecord): string =>
    `${serviceKey(namespace, service)}/${id}`;
  const latest = new Map<string, SnapshotRecord | undefined>();
  // After a crash during a compaction, the snapshot is newer than the journal.
  for (const entry of journal) {
    if (entry.kind === "register") latest.set(keyOf(entry.record), entry.record);
    if (entry.kind !== "disown") continue;
    const key = `${entry.service}/${entry.id}`;
    if (entry.follows === header?.savedAtWallMs) latest.set(key, undefined);
    else latest.delete(key);
  }
  // The versions of two records decide between them, if both have one.
  const isKept = (record: SnapshotRecord): boolean =>
    !latest.has(keyOf(record)) ||
    (record.written !== undefined && latest.get(keyOf(record)) !== undefined);
  const journaled = [...latest.values()].filter((one) => one !== undefined);
  return [...journaled, ...(latest.size === 0 ? records : records.filter(isKept))];
}

/** Returns the ends and drains that the last run had not forgotten, oldest first. A forgotten one would hit a later registration. */
export function rememberedOf({ header, journal }: LoadedState): {
  ends: SavedTombstone[];
  drains: DrainEntry[];
} {
  const keptIds = new Map<string, readonly RegistrationId[]>();
  const isKept = (one: SavedTombstone | DrainEntry): boolean =>
    keptIds.get(`${one.serviceKey}/${one.instanceId}`)?.includes(one.registrationId) ?? true;
  const [ends, drains]: [SavedTombstone[], DrainEntry[]] = [[], []];
  for (const entry of journal.toReversed()) {
    if (entry.kind === "forget") {
      const key = `${entry.service}/${entry.id}`;
      keptIds.set(
        key,
        entry.kept.filter((id) => keptIds.get(key)?.includes(id) ?? true),
      );
    } else if ("fence" in entry && isKept(entry.fence)) ends.push(entry.fence);
    else if ("operatorRevision" in entry && isKept(entry)) drains.push(entry);
  }
  return {
    ends: [...(header?.tombstones ?? []).filter(isKept), ...ends.reverse()],
    drains: drains.reverse(),
  };
}
