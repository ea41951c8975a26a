import type { RemovalReason } from "../shared/core/endpoint.ts";
import type { Health } from "../shared/core/instance.ts";
import type { MeshError } from "../shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../shared/core/names.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { DeregisterResult } from "./attach-sink.ts";
import type { RegisterInput } from "./core/admission.ts";
import { LeaseGroup } from "./core/lease.ts";
import type { InstanceRecord, RecordLeases } from "./core/record.ts";
import { type LeaseGroupProvider, type LeaseKey, Registry } from "./core/registry.ts";
import type { RegistryListener, RegistryObserver } from "./core/registry-listener.ts";
import type { RegistryOptions } from "./core/registry-options.ts";
import { drainingError, registerRefusalToError } from "./registry-errors.ts";
import { toSavedTombstone, toSnapshotRecord } from "./saved-states.ts";
import type { JournalEntry, RegistryStore } from "./store/registry-store.ts";

const MAX_SAVE_WAIT_MS = 1_000;

interface JournaledRegistryOptions extends RegistryOptions {
  /** A clock with the cluster's agreed wall time, used to timestamp first registrations. */
  readonly clock: Clock;
  readonly log: Log;
  readonly store: RegistryStore;
}

/** This replica's registry. It journals removals and drains before responding, and notifies observers of every change. */
export class JournaledRegistry {
  readonly replicaId: string;
  readonly records: Registry;
  readonly #clock: Clock;
  readonly #time: BatchTime;
  readonly #log: Log;
  readonly #store: RegistryStore;
  readonly #observers: RegistryObserver[] = [];
  readonly #reserved = new Map<ServiceKey, MeshError>();
  readonly #saves = new WeakMap<
    InstanceRecord,
    Pick<InstanceRecord, "instance" | "defaults"> & { readonly done: Promise<void> }
  >();
  #isClosed = false;
  /** The record being removed by a caller that journals the removal itself. */
  #ending: InstanceRecord | undefined;

  constructor({ clock, log, store, ...options }: JournaledRegistryOptions) {
    this.replicaId = options.self.replicaId;
    this.#clock = clock;
    this.#time = new BatchTime(clock);
    this.#log = log;
    this.#store = store;
    this.records = new Registry(this.#changes(), options);
  }

  /** To be called before anything is registered or restored: observers miss earlier changes. */
  observe(observer: RegistryObserver): void {
    this.#observers.push(observer);
  }

  /** Makes registrations for a service fail with `error`. `undefined` allows them again. */
  reserve(service: ServiceKey, error: MeshError | undefined): void {
    if (error === undefined) this.#reserved.delete(service);
    else this.#reserved.set(service, error);
  }

  /** Registers one instance; `publish` sends the change. @throws MeshError when it is refused */
  register(input: RegisterInput, groupFor: LeaseGroupProvider): InstanceRecord {
    if (this.#isClosed) throw drainingError();
    const { namespace, service } = input.instance;
    const clash = this.#reserved.size > 0 && this.#reserved.get(serviceKey(namespace, service));
    if (clash) throw clash;
    const result = this.records.register(input, groupFor, this.#time);
    if (result.kind === "registered") return result.record;
    throw registerRefusalToError(result);
  }

  /** Registers one instance without a session, and publishes it. @throws MeshError when it is refused */
  registerAlone(input: RegisterInput): InstanceRecord {
    this.#time.end();
    const record = this.register(input, this.#singleLease);
    this.publish();
    return record;
  }

  /** @param sessionId `""` for leases that are renewed one by one */
  newGroup(leaseMs: number, sessionId = ""): RecordLeases {
    const group = new LeaseGroup<InstanceRecord>(leaseMs, sessionId, this.#clock.nowMs());
    group.renewedAtMs = group.heardAtMs;
    this.records.leases.add(group);
    return group;
  }

  heard(group: RecordLeases): void {
    this.records.heard(group, this.#clock.nowMs());
    if (group.sessionId !== "") this.publish();
  }

  setHealth(lease: LeaseKey, health: Health): void {
    const record = this.records.find(lease);
    // Ignore the update if the client has since attached to another replica.
    if (record?.isOwn === true) this.records.setHealth(record, health);
  }

  publish(): void {
    this.#time.end();
    for (const observer of this.#observers) observer.publish?.();
  }

  /** Removes registrations, including unknown ones that another replica may hold. Resolves when the change is on disk. */
  async deregister(leases: readonly LeaseKey[], atHlc?: number): Promise<DeregisterResult[]> {
    const written: Promise<void>[] = [];
    const results = leases.map((lease): DeregisterResult => {
      const record = this.records.find(lease);
      if (record !== undefined) {
        written.push(this.#remove(record, "deregistered", atHlc));
        return "removed";
      }
      // Record a tombstone even if another process holds the id here: an unreachable replica may have a newer
      // registration.
      const outcome = this.records.whyMissing(lease);
      written.push(this.#endUnknown(lease));
      return outcome;
    });
    this.publish();
    await Promise.all(written);
    return results;
  }

  /** Expires only this replica's attachment. A newer attachment at another replica stays. */
  expire(record: InstanceRecord): void {
    this.records.remove(record, "expired", this.#clock.wallMs());
    this.publish();
  }

  /** Removes a registration at an operator's request. Resolves when the removal is on disk. */
  async evict(record: InstanceRecord): Promise<void> {
    const written = this.#remove(record, "evicted");
    this.publish();
    await written;
  }

  /** Starts or cancels a drain, and resolves once that is on disk. @returns the revision of the decision */
  async setDraining(
    record: InstanceRecord,
    isDraining: boolean,
    outlastsAgent = false,
  ): Promise<number> {
    const { service, instance } = record;
    const wallMs = Math.floor(this.#clock.wallMs());
    const operatorRevision = this.records.setDraining(
      record,
      isDraining,
      wallMs,
      outlastsAgent ? { drainedAtMs: wallMs } : {},
    );
    const { drainedAtMs } = record.process.decision;
    this.publish();
    await this.#journal({
      kind: isDraining ? "drain" : "undrain",
      serviceKey: service.key,
      instanceId: instance.id,
      registrationId: instance.registrationId,
      operatorRevision,
      firstRegisteredHlc: record.firstRegisteredHlc,
      ...(drainedAtMs !== undefined && { drainedAtMs }),
    });
    return operatorRevision;
  }

  /** Journals a record whose client will not register again. Resolves when the record is on disk. */
  save(record: InstanceRecord): Promise<void> {
    return this.#journal({ kind: "register", record: toSnapshotRecord(this.records, record) });
  }

  /**
   * Like `save`, but never rejects, and waits only briefly, because a registration must not depend on a full or slow disk.
   * @returns `undefined` if there is nothing to wait for
   */
  trySave(record: InstanceRecord): Promise<void> | undefined {
    if (this.#store.keepsNothing) return undefined;
    const latest = this.#saves.get(record);
    // Some clients repeat their registration instead of renewing it.
    if (latest?.instance === record.instance && latest.defaults === record.defaults)
      return latest.done;
    const { promise: done, resolve } = Promise.withResolvers<void>();
    const cancel = this.#clock.after(MAX_SAVE_WAIT_MS, resolve);
    const entry = { kind: "register", record: toSnapshotRecord(this.records, record) } as const;
    // `SnapshotScheduler` writes the record too, and reports a failing disk once.
    void this.#store
      .appendJournal(entry)
      .then(resolve, () => resolve())
      .then(cancel);
    this.#saves.set(record, { instance: record.instance, defaults: record.defaults, done });
    return done;
  }

  /** Rejects all further registrations. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Returns a lease for a registration without a session. Reuses the current lease if possible, because a replaced
   * lease stays in memory until it expires.
   */
  readonly #singleLease: LeaseGroupProvider = (leaseMs, present) => {
    const { nowMs } = this.#time;
    if (present?.group.leaseMs !== leaseMs || !this.records.hasSingleLease(present, nowMs))
      return this.newGroup(leaseMs);
    present.group.heardAtMs = nowMs;
    present.group.renewedAtMs = nowMs;
    return present.group;
  };

  #changes(): RegistryListener {
    const observers = this.#observers;
    return {
      upserted(record, former) {
        for (const observer of observers) observer.upserted?.(record, former);
      },
      removed: (record, reason, process) => {
        for (const observer of observers) observer.removed?.(record, reason, process);
        // Also journal removals of own records that another replica handled, because other changes reach the
        // disk only within a second.
        const kind = JOURNALED_ENDS[reason];
        const fence = toSavedTombstone(record.service.key, record.id, process);
        if (kind !== undefined && record.isOwn && record !== this.#ending && fence !== undefined)
          void this.#journal({ kind, fence }).catch(() => undefined);
      },
      serviceChanged(service) {
        for (const observer of observers) observer.serviceChanged?.(service);
      },
      forgotten(service) {
        for (const observer of observers) observer.forgotten?.(service);
      },
      written(service, id) {
        for (const observer of observers) observer.written?.(service, id);
      },
      stored(change) {
        for (const observer of observers) observer.stored?.(change);
      },
      handedOver(record, formerGeneration, former) {
        for (const observer of observers) observer.handedOver?.(record, formerGeneration, former);
      },
    };
  }

  /** Removes the record at once; the promise resolves when that is on disk. */
  #remove(
    record: InstanceRecord,
    reason: "deregistered" | "evicted",
    atHlc?: number,
  ): Promise<void> {
    const { service, id, instance } = record;
    this.#ending = record;
    this.records.remove(record, reason, this.#clock.wallMs(), atHlc);
    this.#ending = undefined;
    const lease = { service: service.key, instanceId: id, registrationId: instance.registrationId };
    return this.#journalEnd(reason === "evicted" ? "evict" : "deregister", lease);
  }

  /** Writes a tombstone for an unknown registration, so that a peer that holds the registration later removes it. */
  async #endUnknown(lease: LeaseKey): Promise<void> {
    const isNews = this.records.endUnseen(lease, this.#clock.wallMs());
    if (isNews) await this.#journalEnd("deregister", lease);
  }

  async #journalEnd(kind: "deregister" | "evict", lease: LeaseKey): Promise<void> {
    const { service, instanceId, registrationId } = lease;
    const state = this.records.stateOf(service, instanceId);
    const process = state.find((one) => one.registrationId === registrationId);
    const fence = process && toSavedTombstone(service, instanceId, process);
    if (fence !== undefined) await this.#journal({ kind, fence });
  }

  #journal(entry: JournalEntry): Promise<void> {
    const written = this.#store.appendJournal(entry);
    // Callers that await the write get the error. This handler prevents an unhandled rejection for the rest.
    written.catch((cause: unknown) => {
      this.#log.error({ err: cause, kind: entry.kind }, "the journal could not be written");
    });
    return written;
  }
}

const JOURNALED_ENDS: Partial<Record<RemovalReason, "deregister" | "evict" | "supersede">> = {
  deregistered: "deregister",
  evicted: "evict",
  superseded: "supersede",
};

/**
 * The time of a batch of registrations. The clock is read once for the batch, and only when a registration
 * needs it, which repeated ones do not.
 */
class BatchTime {
  readonly #clock: Clock;
  #nowMs: number | undefined;
  #wallMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get nowMs(): number {
    this.#nowMs ??= this.#clock.nowMs();
    return this.#nowMs;
  }

  get wallMs(): number {
    this.#wallMs ??= this.#clock.wallMs();
    return this.#wallMs;
  }

  /** Ends the batch, so that the next batch reads the clock again. */
  end(): void {
    this.#nowMs = undefined;
    this.#wallMs = undefined;
  }
}
