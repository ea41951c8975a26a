import type { InstanceId, ServiceKey } from "../../shared/core/names.ts";
import type { ReadonlySortedMap } from "../../shared/core/sorted-keys.ts";
import {
  type InstanceState,
  type ServedProcess,
  servedProcessOf,
  supersedeOlderProcesses,
} from "./instance-state.ts";
import {
  InstanceRecord,
  MAX_FORMER_PROCESSES,
  type RecordLeases,
  type RegisteredService,
  sameDefaults,
} from "./record.ts";
import type { RegistryListener } from "./registry-listener.ts";
import { ServiceDirectory } from "./service-directory.ts";
import { TableDigest } from "./table-digest.ts";
import { Tombstones } from "./tombstones.ts";

const NOTHING: InstanceState = [];

/** Chooses the lease group for a process. Returns `undefined` to keep the record's current group. */
export type LeaseGroupChooser = (
  process: ServedProcess,
  record: InstanceRecord | undefined,
) => RecordLeases | undefined;

/** The states of all instances: a record for each served instance, and a tombstone for each ended instance. */
export class InstanceTable {
  readonly directory = new ServiceDirectory();
  readonly services: ReadonlySortedMap<ServiceKey, RegisteredService> = this.directory.byKey;
  /** Lets two replicas compare their tables. */
  readonly digest = new TableDigest();
  readonly tombstones: Tombstones;
  instanceCount = 0;
  /** The number of services with at least one instance. */
  usedServiceCount = 0;
  readonly #listener: RegistryListener;

  constructor(listener: RegistryListener, retentionMs: number) {
    this.tombstones = new Tombstones(this.digest, retentionMs, ({ service, id }) =>
      listener.stored?.({
        service,
        id,
        wasOwn: false,
        wasForeign: false,
        hasNewEnds: false,
        hasForgotten: true,
      }),
    );
    this.#listener = listener;
  }

  /** Returns the known state of an instance, whether it is live or has ended. */
  stateOf(service: ServiceKey, id: InstanceId): InstanceState {
    const record = this.services.get(service)?.records.get(id);
    return record?.state ?? this.tombstones.get(service, id) ?? NOTHING;
  }

  /** Replaces the state of an instance, and notifies the listener of changes that affect agents. */
  put(key: ServiceKey, id: InstanceId, joined: InstanceState, groupFor: LeaseGroupChooser): void {
    const state = supersedeOlderProcesses(joined);
    const record = this.services.get(key)?.records.get(id);
    const process = servedProcessOf(state);
    const isSameProcess = record?.process.registrationId === process?.registrationId;
    const isUpdate = record !== undefined && process !== undefined && isSameProcess;
    const hasNewEnds =
      !isUpdate ||
      record.former.some((one, i) => one !== state[i + 1]) ||
      record.former.length + 1 < state.length;
    const [wasOwn, wasForeign] = [record?.isOwn === true, record?.isOwn === false];
    const hasForgotten = hasNewEnds && state.length >= MAX_FORMER_PROCESSES;
    this.#listener.stored?.({ service: key, id, wasOwn, wasForeign, hasNewEnds, hasForgotten });
    if (isUpdate) {
      this.#update(record, process, state, groupFor(process, record) ?? record.group);
      return;
    }
    if (record !== undefined) this.#remove(record, state);
    const group = process && groupFor(process, record);
    if (process === undefined || group === undefined) this.tombstones.set(key, id, state);
    else this.#insert(key, process, state, group);
  }

  #update(
    record: InstanceRecord,
    process: ServedProcess,
    state: InstanceState,
    group: RecordLeases,
  ): void {
    const { group: formerGroup, defaults, service } = record;
    const { generation } = record.instance;
    const { state: formerState } = record.endpoint;
    record.regroup(group);
    record.setFormer(state);
    this.digest.replace(service.key, record.id, record.process, process);
    service.count(record.endpoint, -1);
    const isChanged = record.update(process);
    service.count(record.endpoint, 1);
    // A peer can return a suspicion that this replica's disk has lost. The client's next message must end it too.
    if (record.isOwn && record.isSuspect) group.hasSuspects = true;
    if (formerGroup.ownerId === "" && !record.isOwn)
      this.#listener.handedOver(record, generation, formerGroup);
    if (!sameDefaults(defaults, record.defaults) && service.refreshDefaults())
      this.#listener.serviceChanged(service);
    if (isChanged) this.#listener.upserted(record, formerState);
  }

  #insert(
    key: ServiceKey,
    process: ServedProcess,
    state: InstanceState,
    group: RecordLeases,
  ): void {
    const { namespace, service: name, id } = process.attachment.instance;
    this.tombstones.delete(key, id);
    const service = this.directory.findOrAdd(namespace, name);
    const record = new InstanceRecord(service, process, group);
    record.setFormer(state);
    if (service.records.size === 0) this.usedServiceCount++;
    service.records.set(record);
    service.count(record.endpoint, 1);
    this.digest.toggle(key, id, process);
    service.emptySinceMs = 0;
    group.add(record);
    this.instanceCount++;
    if (service.joined(record)) this.#listener.serviceChanged(service);
    this.#listener.upserted(record, undefined);
  }

  #remove(record: InstanceRecord, state: InstanceState): void {
    const { service, process } = record;
    service.records.delete(record.id);
    service.count(record.endpoint, -1);
    this.digest.toggle(service.key, record.id, process);
    record.isGone = true;
    record.group.left();
    this.instanceCount--;
    if (service.records.size === 0) this.usedServiceCount--;
    const over = state.find(({ registrationId }) => registrationId === process.registrationId);
    this.#listener.removed(record, over?.end?.reason ?? "superseded", over ?? process);
    if (service.left(record)) this.#listener.serviceChanged(service);
  }
}
