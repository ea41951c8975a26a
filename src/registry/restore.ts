import { CONSUL_NATIVE_PREFIX } from "../shared/core/consul-metadata.ts";
import { MIRRORED_FROM_KEY } from "../shared/core/mirrored-instance.ts";
import { serviceKey } from "../shared/core/names.ts";
import { isPlausibleEpoch } from "../shared/core/origin.ts";
import { hlcWallMs } from "./core/hlc.ts";
import { LeaseGroup } from "./core/lease.ts";
import type { InstanceRecord, RecordLeases } from "./core/record.ts";
import type { Registry, RegistryTime } from "./core/registry.ts";
import { rememberedOf, savedRecordsOf } from "./replay.ts";
import {
  type DrainEntry,
  processFromDrainEntry,
  processFromSavedEnd,
  processFromSnapshotRecord,
} from "./saved-states.ts";
import type { LoadedState, SnapshotRecord } from "./store/registry-store.ts";

/** The range of the clock-based epoch offset. Restarts within one minute get different epochs. */
const EPOCH_SPREAD_MS = 60_000;

/** An idle replica notes every five minutes that it runs, and a lease lasts at most five more. */
const MIN_OUTDATED_MS = 600_000;

/**
 * Returns the epoch for this run, above the saved epoch. If the wall clock is behind the saved epoch, a clock-based
 * offset avoids reusing the epoch of a run that never saved it.
 */
export function nextEpoch(loaded: LoadedState, wallMs: number): number {
  const now = Math.floor(wallMs);
  const saved = loaded.header?.epoch ?? 0;
  // Ignore an implausible saved epoch, as peers do.
  const last = isPlausibleEpoch(saved, wallMs) ? saved : 0;
  return now > last ? now : last + 1 + (now % EPOCH_SPREAD_MS);
}

/**
 * The replica does not settle before the longest restored lease has passed. Imported instances do not count, because a
 * mirror reconnects as quickly as an agent, and its long leases only cover its own outages.
 */
export function longestLeaseMs(loaded: LoadedState): number {
  return savedRecordsOf(loaded)
    .filter(({ instance }) => !instance.metadata.has(MIRRORED_FROM_KEY))
    .reduce((longest, { instance }) => Math.max(longest, instance.leaseMs), 0);
}

/**
 * Restores the last run's instances. Their leases run until the replica has settled, so that clients have
 * as much time to reconnect as agents, and at least for their full duration.
 *
 * @returns the number of restored instances.
 */
export function restoreRegistry(
  registry: Registry,
  loaded: LoadedState,
  { nowMs, wallMs }: RegistryTime,
  settlesAtMs: number,
): number {
  const { header } = loaded;
  const { ends, drains } = rememberedOf(loaded);
  if (header !== undefined) registry.hlc.advance(header.hlc);
  const savedAtWallMs = (loaded.journal.findLast((entry) => entry.kind === "copies") ?? header)
    ?.savedAtWallMs;
  // Tombstones were timestamped by the previous run's clock, which may have been corrected since.
  const time = { nowMs, wallMs: Math.min(wallMs, savedAtWallMs ?? wallMs) };
  registry.forgetOld(time);
  // Apply tombstones first: the snapshot may still contain instances that the journal removed.
  for (const end of ends) {
    const ended = processFromSavedEnd(end);
    // The previous run kept this tombstone, so keep it even if a wrong clock makes it look expired.
    const then = { nowMs, wallMs: Math.min(time.wallMs, hlcWallMs(ended.end?.hlc ?? 0)) };
    registry.merge(end.serviceKey, end.instanceId, [ended], then);
  }
  const records = savedRecordsOf(loaded);
  const decided = new Set(drains.map(({ registrationId }) => registrationId));
  const kept = isOutdated(loaded, registry.retentionMs, wallMs)
    ? records.filter((one) => !comesBack(one, decided))
    : records;
  const groups = restoreInstances(registry, kept, time, settlesAtMs);
  for (const entry of drains) restoreDecision(registry, entry, time);
  for (const group of groups) registry.leases.add(group);
  for (const record of registry.unowned.group.members()) registry.suspect(record, time.nowMs);
  return registry.instanceCount;
}

/** Whether peers may have removed saved instances while this replica was away, and may have forgotten that since. */
function isOutdated(
  { header, peerCopies, journal }: LoadedState,
  retentionMs: number,
  wallMs: number,
): boolean {
  if (header === undefined || !header.peers?.length) return false;
  const marks = [header, peerCopies, journal.findLast((entry) => entry.kind === "copies")];
  const ranAtMs = Math.max(...marks.map((one) => one?.savedAtWallMs ?? 0));
  return wallMs - ranAtMs > Math.max(retentionMs, MIN_OUTDATED_MS);
}

/** Whether a living instance would return by itself, and unchanged. A Consul client registers once, and a drain would be lost. */
function comesBack(saved: SnapshotRecord, decided: ReadonlySet<string>): boolean {
  const { native = "", registrationId } = saved.instance;
  const hasDecision = saved.isDraining || decided.has(registrationId);
  return !hasDecision && !native.startsWith(CONSUL_NATIVE_PREFIX);
}

/** @returns the lease groups of the restored instances, one per lease duration */
function restoreInstances(
  registry: Registry,
  records: readonly SnapshotRecord[],
  time: RegistryTime,
  settlesAtMs: number,
): Iterable<RecordLeases> {
  const groups = new Map<number, RecordLeases>();
  for (const saved of records) {
    const { id, registrationId, leaseMs, namespace, service } = saved.instance;
    const key = serviceKey(namespace, service);
    const isUnowned = saved.isUnowned === true && registry.asksUnowned;
    const known = isUnowned ? registry.unowned.group : groups.get(leaseMs);
    const heardAtMs = Math.max(time.nowMs, settlesAtMs - leaseMs);
    const group = known ?? new LeaseGroup<InstanceRecord>(leaseMs, "", heardAtMs);
    if (known === undefined) groups.set(leaseMs, group);
    registry.merge(key, id, [processFromSnapshotRecord(registry.self, saved)], time, group);
    const record = registry.find({ service: key, instanceId: id, registrationId });
    // Keep the later time, because a journal entry may be older than the snapshot.
    if (
      record !== undefined &&
      (saved.repeatedHlc ?? 0) > (registry.dates.lastRepeated(record) ?? 0)
    )
      registry.dates.repeated(record, saved.repeatedHlc, time);
  }
  return groups.values();
}

function restoreDecision(registry: Registry, entry: DrainEntry, time: RegistryTime): void {
  const { serviceKey: key, instanceId, registrationId } = entry;
  const state = registry.stateOf(key, instanceId);
  const known = state.find((process) => process.registrationId === registrationId);
  const firstHlc = entry.firstRegisteredHlc ?? known?.firstHlc;
  if (firstHlc === undefined) return;
  registry.merge(key, instanceId, [processFromDrainEntry(entry, firstHlc)], time);
}
