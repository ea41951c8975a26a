import type { InstanceId, ServiceKey } from "../shared/core/names.ts";
import type { InstanceRecord } from "./core/record.ts";
import type { Registry } from "./core/registry.ts";
import type { RegistryObserver, StoredChange } from "./core/registry-listener.ts";
import { toSavedTombstone, toSnapshotRecord } from "./saved-states.ts";
import type { JournalEntry } from "./store/registry-store.ts";

/** Bounds the memory while the disk hangs. */
const MAX_CHANGES = 100_000;

/** The instances that have changed since they were last written. Their states are read when they are taken. */
export class UnsavedChanges implements RegistryObserver {
  /** Whether changes were dropped, so that only a snapshot can save them. */
  hasOverflowed = false;
  #changes = new Map<string, StoredChange>();

  get size(): number {
    return this.#changes.size;
  }

  stored(change: StoredChange): void {
    this.hasOverflowed ||= this.#changes.size >= MAX_CHANGES;
    if (this.hasOverflowed) return;
    const key = `${change.service}/${change.id}`;
    const former = this.#changes.get(key);
    this.#changes.set(
      key,
      former === undefined
        ? change
        : {
            ...change,
            wasOwn: former.wasOwn || change.wasOwn,
            wasForeign: former.wasForeign || change.wasForeign,
            hasNewEnds: former.hasNewEnds || change.hasNewEnds,
            hasForgotten: former.hasForgotten || change.hasForgotten,
          },
    );
  }

  take(maxCount: number): StoredChange[] {
    const taken: StoredChange[] = [];
    for (const [key, change] of this.#changes) {
      this.#changes.delete(key);
      if (taken.push(change) === maxCount) break;
    }
    return taken;
  }

  clear(): void {
    this.#changes = new Map();
    this.hasOverflowed = false;
  }
}

/** Returns the entries that bring a snapshot up to date with an instance. @param follows the snapshot's `savedAtWallMs` */
export function journalEntriesOf(
  registry: Registry,
  change: StoredChange,
  follows: number,
): JournalEntry[] {
  const { service, id, wasOwn, hasNewEnds, hasForgotten } = change;
  const record = recordOf(registry, service, id);
  const ended = hasNewEnds ? (record?.former ?? registry.stateOf(service, id)) : [];
  const entries = ended.flatMap((process): JournalEntry | [] => {
    const fence = toSavedTombstone(service, id, process);
    return fence === undefined ? [] : { kind: "supersede", fence };
  });
  if (hasForgotten) {
    const kept = registry
      .stateOf(service, id)
      .filter(({ end, decision }) => end !== undefined || decision.revision > 0);
    entries.unshift({ kind: "forget", service, id, kept: kept.map((one) => one.registrationId) });
  }
  if (record?.isOwn) entries.push({ kind: "register", record: toSnapshotRecord(registry, record) });
  else if (wasOwn) entries.push({ kind: "disown", service, id, follows });
  return entries;
}

/** Whether the change concerns the saved copies of other replicas' instances. */
export function isOfCopy(registry: Registry, { service, id, wasForeign }: StoredChange): boolean {
  return wasForeign || recordOf(registry, service, id)?.isOwn === false;
}

function recordOf(
  registry: Registry,
  service: ServiceKey,
  id: InstanceId,
): InstanceRecord | undefined {
  return registry.services.get(service)?.records.get(id);
}
