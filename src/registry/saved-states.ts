import type { InstanceId, ServiceKey } from "../shared/core/names.ts";
import type { ReplicaRun } from "../shared/core/origin.ts";
import { drainDecision, NO_DRAIN_DECISION } from "./core/drain-decision.ts";
import { isGuess } from "./core/guesses.ts";
import { FINAL_GENERATION, type InstanceState, type ProcessState } from "./core/instance-state.ts";
import type { InstanceRecord } from "./core/record.ts";
import type { Registry } from "./core/registry.ts";
import type { JournalEntry, SavedTombstone, SnapshotRecord } from "./store/registry-store.ts";

export function toSnapshotRecord(
  { unowned, dates }: Registry,
  record: InstanceRecord,
): SnapshotRecord {
  const { owner, revision } = record.process.attachment;
  const { revision: operatorRevision, ...decision } = record.process.decision;
  const repeatedHlc = dates.lastRepeated(record);
  return {
    instance: record.instance,
    ...(record.defaults === undefined ? {} : { defaults: record.defaults }),
    firstRegisteredHlc: record.firstRegisteredHlc,
    operatorRevision,
    ...decision,
    ...(record.adoption > 0 && { adoption: record.adoption }),
    // Omit the revision of a guess. A restored state is no longer marked as a guess, so it needs a new revision.
    ...(!isGuess(record.process.attachment) && { written: { epoch: owner.epoch, revision } }),
    ...(unowned.has(record) && { isUnowned: true }),
    ...(repeatedHlc !== undefined && { repeatedHlc }),
  };
}

/** @param self this run's origin, which owns records that were saved without an epoch and revision */
export function processFromSnapshotRecord(self: ReplicaRun, saved: SnapshotRecord): ProcessState {
  const { instance, defaults, adoption = 0, written, operatorRevision, isDraining } = saved;
  const { epoch, revision } = written ?? { epoch: self.epoch, revision: 0 };
  const owner = { replicaId: self.replicaId, epoch };
  return {
    registrationId: instance.registrationId,
    firstHlc: saved.firstRegisteredHlc,
    attachment: { instance, defaults, adoption, owner, revision, isSuspect: false },
    decision: drainDecision(operatorRevision, isDraining, saved),
    end: undefined,
  };
}

export type DrainEntry = Extract<JournalEntry, { kind: "drain" | "undrain" }>;

/** Converts a journaled drain decision to a process state. The registration itself may arrive later from a peer. */
export function processFromDrainEntry(entry: DrainEntry, firstHlc: number): ProcessState {
  const { registrationId, operatorRevision } = entry;
  const decision = drainDecision(operatorRevision, entry.kind === "drain", entry);
  return { registrationId, firstHlc, attachment: undefined, decision, end: undefined };
}

export function toSavedTombstones({ tombstones, services }: Registry): SavedTombstone[] {
  const ends: SavedTombstone[] = [];
  const save = (serviceKey: ServiceKey, id: InstanceId, state: InstanceState) => {
    for (const process of state) {
      const saved = toSavedTombstone(serviceKey, id, process);
      if (saved !== undefined) ends.push(saved);
    }
  };
  for (const { service, id, state } of tombstones.values()) save(service, id, state);
  for (const { key, records } of services.values())
    for (const { id, former } of records.values()) if (former.length > 0) save(key, id, former);
  return ends;
}

export function toSavedTombstone(
  service: ServiceKey,
  instanceId: InstanceId,
  { registrationId, firstHlc, decision, end }: ProcessState,
): SavedTombstone | undefined {
  if (end === undefined) return undefined;
  const isFinal = end.generation === FINAL_GENERATION;
  return {
    serviceKey: service,
    instanceId,
    registrationId,
    kind: isFinal ? "registration" : "generation",
    generation: isFinal ? 0 : end.generation,
    ...(end.adoption > 0 && { adoption: end.adoption }),
    hlc: end.hlc,
    reason: end.reason,
    ...(decision.revision > 0 && { operator: decision }),
    firstRegisteredHlc: firstHlc,
  };
}

export function processFromSavedEnd(saved: SavedTombstone): ProcessState {
  const {
    registrationId,
    kind,
    adoption = 0,
    hlc,
    reason,
    firstRegisteredHlc: firstHlc = 0,
  } = saved;
  const generation = kind === "registration" ? FINAL_GENERATION : saved.generation;
  return {
    registrationId,
    firstHlc,
    attachment: undefined,
    decision: saved.operator ?? NO_DRAIN_DECISION,
    end: { generation, adoption, reason, hlc },
  };
}
