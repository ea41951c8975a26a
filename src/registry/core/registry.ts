import type { RemovalReason } from "../../shared/core/endpoint.ts";
import type { Health, Instance } from "../../shared/core/instance.ts";
import { invariant } from "../../shared/core/invariant.ts";
import { machineOf } from "../../shared/core/machine-tag.ts";
import {
  type InstanceId,
  type RegistrationId,
  type ServiceKey,
  serviceKey,
} from "../../shared/core/names.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";
import type { ValidInstance } from "../../shared/core/validate-instance.ts";
import {
  checkRegistryLimits,
  DEFAULT_REGISTRY_LIMITS,
  findRegisterConflict,
  type RegisterInput,
  type RegisterResult,
  type RegistryLimits,
  withRegistryFields,
} from "./admission.ts";
import {
  type DecisionOrigin,
  type DrainDecision,
  inheritedDecision,
  NO_DRAIN_DECISION,
  nextDecision,
} from "./drain-decision.ts";
import { findGuess, reclaimFromGuess, wasResentAfterEnd } from "./guesses.ts";
import { HybridClock } from "./hlc.ts";
import {
  type Attachment,
  FINAL_GENERATION,
  type InstanceState,
  joinStates,
  type ProcessEnd,
  type ProcessState,
  type ServedProcess,
  servedProcessOf,
} from "./instance-state.ts";
import { InstanceTable } from "./instance-table.ts";
import { DEFAULT_LEASE_MS, LeaseGroup, LeaseWheel } from "./lease.ts";
import { attachmentOf, endedProcessState, hasHigherEpoch, revisionAfter } from "./own-writes.ts";
import { chooseRegistrationId } from "./process-order.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";
import { RegistrationTimes } from "./registration-dates.ts";
import type { RegistryListener } from "./registry-listener.ts";
import type { RegistryOptions } from "./registry-options.ts";
import { DEFAULT_RETENTION_MS } from "./retention.ts";
import type { TableDigest } from "./table-digest.ts";
import { isPastRetention, type Tombstones } from "./tombstones.ts";
import { addIndividualLease, UnownedRecords } from "./unowned.ts";

/** Identifies a lease. An empty registrationId matches any registration of the instance id. */
export interface LeaseKey {
  readonly service: ServiceKey;
  readonly instanceId: InstanceId;
  readonly registrationId: RegistrationId | "";
}

export type LeaseResult = "renewed" | "not-found" | "superseded" | "evicted";

/**
 * Returns a registration's lease group: the session's group, or a single-member group for a unary call.
 * @param present the record that currently holds the id
 */
export type LeaseGroupProvider = (
  leaseMs: number,
  present: InstanceRecord | undefined,
) => RecordLeases;

export interface RegistryTime {
  readonly nowMs: number;
  readonly wallMs: number;
}

/**
 * The registered instances. Conflicts are resolved by the merge rules in `instance-state.ts`. Deterministic: time is an
 * argument, and effects go to the listener.
 */
export class Registry {
  readonly services: InstanceTable["services"];
  readonly tombstones: Tombstones;
  readonly leases = new LeaseWheel<InstanceRecord>();
  readonly unowned = new UnownedRecords();
  /** The records owned by each other replica. Never in the lease wheel, because only the owner receives renewals. */
  readonly foreign = new Map<string, RecordLeases>();
  /** Orders processes that claim the same instance id. */
  readonly hlc = new HybridClock();
  readonly dates: RegistrationTimes;
  /** Returns the revision of the maintenance records if they cover an instance, which then registers as draining. */
  maintenanceOf: (service: ServiceKey, instance: Instance) => number | undefined = () => undefined;
  #self: ReplicaRun;
  readonly #limits: RegistryLimits;
  readonly #memoryRefusal: RegistryOptions["memoryRefusal"];
  readonly #recoversUntilMs: number;
  readonly asksUnowned: boolean;
  /** How long tombstones and empty services are kept. */
  readonly retentionMs: number;
  readonly #listener: RegistryListener;
  readonly #table: InstanceTable;

  constructor(listener: RegistryListener, options: RegistryOptions) {
    this.#listener = listener;
    this.retentionMs = options.retentionMs ?? DEFAULT_RETENTION_MS;
    this.#table = new InstanceTable(listener, this.retentionMs);
    this.services = this.#table.services;
    this.tombstones = this.#table.tombstones;
    this.#self = options.self;
    this.#limits = options.limits ?? DEFAULT_REGISTRY_LIMITS;
    this.#memoryRefusal = options.memoryRefusal;
    this.#recoversUntilMs = options.recoversUntilMs ?? Number.NEGATIVE_INFINITY;
    this.dates = new RegistrationTimes(this.hlc, options);
    this.asksUnowned = options.asksUnowned ?? false;
  }

  get instanceCount(): number {
    return this.#table.instanceCount;
  }

  get self(): ReplicaRun {
    return this.#self;
  }

  ownedCount(replicaId: string): number {
    if (replicaId !== this.#self.replicaId) return this.foreign.get(replicaId)?.size ?? 0;
    return [...this.foreign.values()].reduce((left, { size }) => left - size, this.instanceCount);
  }

  /**
   * Registers a process, or updates its registration. Rejects a process that is older than the served process.
   * @param atHlc the registration time of a new process; default: now
   */
  register(
    input: RegisterInput,
    groupFor: LeaseGroupProvider,
    time: RegistryTime,
    atHlc?: number,
  ): RegisterResult {
    const { instance, defaults } = input;
    const service = this.#table.directory.find(instance.namespace, instance.service);
    const key = service?.key ?? serviceKey(instance.namespace, instance.service);
    const record = service?.records.get(instance.id);
    const state = record?.state ?? this.#table.stateOf(key, instance.id);
    const claim = this.dates.claimOf(input, time, state[0]);
    const { registrationId, returnsAtHlc = atHlc } = chooseRegistrationId(
      key,
      instance,
      state,
      claim,
      input.machine,
    );
    const known = state.find((process) => process.registrationId === registrationId);
    // Trust the client's claimed registration time only for the id that it sent, not for a derived id.
    const believed = registrationId === instance.registrationId ? claim.firstHlc : undefined;
    const firstHlc = known?.firstHlc ?? believed;
    const refusal =
      findRegisterConflict({ key, instance, registrationId, state, firstHlc }) ??
      this.dates.refusalOf(input, known, time, state[0]) ??
      (record === undefined
        ? checkRegistryLimits(this.#table, this.#limits, key, service, this.#memoryRefusal?.())
        : undefined);
    if (refusal !== undefined) return refusal;

    const to = service ?? this.#table.directory.add(key, instance.namespace, instance.service);
    const attached = withRegistryFields(instance, to, registrationId, known);
    const group = groupFor(instance.leaseMs, record);
    // Manual registrations renew by registering again. If nothing has changed, only move the record to the new lease.
    if (record?.isOwn === true && record.holds(attached, defaults, input.isProvisional))
      this.regroup(record, group);
    else {
      const process: ProcessState = {
        registrationId,
        firstHlc: known?.firstHlc ?? this.dates.firstOf(returnsAtHlc, believed, time, state[0]),
        attachment: attachmentOf(attached, input, this.#self, known?.attachment),
        decision: this.#decisionFor(key, input, known, state, time),
        end: known?.end,
      };
      this.#write(key, attached.id, joinStates(state, [process]), group);
    }
    const registered = record?.isGone === false ? record : to.records.get(instance.id);
    invariant(registered !== undefined, "a registration that nothing refused is served");
    if (instance.registrationId === "") this.dates.repeated(registered, atHlc, time);
    return { kind: "registered", record: registered };
  }

  find(lease: LeaseKey): InstanceRecord | undefined {
    const record = this.services.get(lease.service)?.records.get(lease.instanceId);
    if (record === undefined || lease.registrationId === "") return record;
    return record.instance.registrationId === lease.registrationId ? record : undefined;
  }

  /** Returns the known state of an instance, whether it is live or has ended. */
  stateOf(service: ServiceKey, id: InstanceId): InstanceState {
    return this.#table.stateOf(service, id);
  }

  get digest(): TableDigest {
    return this.#table.digest;
  }

  whyMissing({ service, instanceId, registrationId }: LeaseKey): "not-found" | "superseded" {
    if (registrationId === "") return "not-found";
    const state = this.stateOf(service, instanceId);
    const end = state.find((process) => process.registrationId === registrationId)?.end;
    const isOut = end?.generation === FINAL_GENERATION && end.reason !== "deregistered";
    return isOut || servedProcessOf(state) !== undefined ? "superseded" : "not-found";
  }

  wasEvicted({ service, instanceId, registrationId }: LeaseKey): boolean {
    const state = this.stateOf(service, instanceId);
    return state.some(
      (one) => one.registrationId === registrationId && one.end?.reason === "evicted",
    );
  }

  renew(lease: LeaseKey, nowMs: number): LeaseResult {
    const record = this.find(lease);
    if (record === undefined) return this.whyMissing(lease);
    // Restored or unowned records of different clients share one lease group, so give this record its own lease.
    if (record.isOwn && record.group.sessionId === "" && !this.hasSingleLease(record, nowMs))
      this.regroup(record, addIndividualLease(this.leases, record, nowMs));
    this.heard(record.group, nowMs);
    return "renewed";
  }

  /** Whether the record alone holds a local lease without a session, which a renewal can extend in place. */
  hasSingleLease({ group, isOwn }: InstanceRecord, nowMs: number): boolean {
    if (!isOwn || group.sessionId !== "" || group === this.unowned.group) return false;
    // Exclude a restored lease that starts in the future: the timer wheel would not notice if a renewal shortened it.
    return group.size === 1 && group.heardAtMs <= nowMs;
  }

  /** Returns this replica's registrations whose clients are silent or disconnected. */
  silent(): InstanceRecord[] {
    const groups = [this.unowned.group, ...this.leases.groups()];
    const members = groups.flatMap((group) =>
      group === this.unowned.group || group.hasSuspects ? group.members() : [],
    );
    return members.filter((record) => this.unowned.isSilent(record));
  }

  /** Renews every lease of the group, after a message from its client. */
  heard(group: RecordLeases, nowMs: number): void {
    group.heardAtMs = nowMs;
    group.renewedAtMs = nowMs;
    if (!group.hasSuspects) return;
    group.hasSuspects = false;
    for (const record of group.members())
      if (record.isSuspect) this.#amend(record, { isSuspect: false });
  }

  setHealth(record: InstanceRecord, health: Health): void {
    const { instance } = record;
    if (instance.health !== health) this.#amend(record, { instance: { ...instance, health } });
  }

  /** Marks a silent instance as suspect, because it may not expire yet. */
  suspect(record: InstanceRecord, nowMs: number): void {
    if (record.isSuspect) return;
    record.group.hasSuspects = true;
    this.#amend(record, { isSuspect: true });
    record.suspectSinceMs = nowMs;
  }

  /** Drains or undrains an instance, whichever replica owns it. @returns the operator revision */
  setDraining(
    record: InstanceRecord,
    isDraining: boolean,
    wallMs = 0,
    origin: DecisionOrigin = {},
  ): number {
    const former = record.process.decision;
    const decision = nextDecision(former, isDraining, origin, this.dates.leastRevision(wallMs));
    if (decision !== former)
      this.#write(record.service.key, record.id, [
        { ...record.process, decision },
        ...record.former,
      ]);
    return record.operatorRevision;
  }

  /** Takes over the lease of another replica's record. @param group a local lease group; need not be in the wheel */
  adopt(record: InstanceRecord, group: RecordLeases, nowMs: number): void {
    invariant(!record.isOwn && group.ownerId === "", "a record is adopted from another replica");
    group.hasSuspects ||= record.isSuspect;
    this.#amend(record, { adoption: record.adoption + 1 }, group);
    // Only the former owner knew how long the instance was silent, so this replica starts counting now.
    if (record.isSuspect) record.suspectSinceMs = nowMs;
  }

  /** Ends a registration. Only an expired registration may return, with a higher generation. */
  remove(record: InstanceRecord, reason: RemovalReason, wallMs: number, atHlc?: number): void {
    const over = endedProcessState(record, reason, atHlc ?? this.hlc.tick(wallMs));
    this.#write(record.service.key, record.id, [over, ...record.former]);
  }

  /**
   * Ends a registration that this replica does not hold, so that no replica accepts it later.
   * @returns whether the state changed
   */
  endUnseen({ service, instanceId, registrationId }: LeaseKey, wallMs: number): boolean {
    if (registrationId === "") return false;
    const hlc = this.hlc.tick(wallMs);
    const end: ProcessEnd = {
      generation: FINAL_GENERATION,
      adoption: 0,
      reason: "deregistered",
      hlc,
    };
    const state = this.stateOf(service, instanceId);
    const known = state.find((process) => process.registrationId === registrationId);
    if (known?.end?.generation === FINAL_GENERATION) return false;
    const unseen = {
      registrationId,
      firstHlc: 0,
      attachment: undefined,
      decision: NO_DRAIN_DECISION,
      end,
    };
    this.#write(service, instanceId, joinStates(state, [unseen]));
    return true;
  }

  /**
   * Merges an instance's state from another replica, or from an earlier run of this replica.
   * @param group the lease group for a locally owned registration; default: a new lease
   * @returns `isNews`: the local state changed. `isOutdated`: `theirs` lacks part of the newest process's state.
   */
  merge(
    service: ServiceKey,
    id: InstanceId,
    theirs: InstanceState,
    time: RegistryTime,
    group?: RecordLeases,
  ): { readonly isNews: boolean; readonly isOutdated: boolean } {
    const ours = this.stateOf(service, id);
    const isOver = ours.length === 0 && servedProcessOf(theirs) === undefined;
    if (isOver && isPastRetention(theirs, time.wallMs, this.retentionMs))
      return { isNews: false, isOutdated: false };
    for (const { firstHlc, end } of theirs)
      this.hlc.accepted(Math.max(firstHlc, end?.hlc ?? 0), time.wallMs);
    const joined = joinStates(ours, theirs);
    if (joined !== ours) this.#apply(service, id, joined, time, group);
    const isOutdated = joinStates(theirs, this.stateOf(service, id).slice(0, 1)) !== theirs;
    return { isNews: joined !== ours, isOutdated };
  }

  /** Drops a record owned by another replica, once no replica holds it. */
  drop(record: InstanceRecord, { wallMs }: RegistryTime): void {
    const over = [endedProcessState(record, "expired", this.hlc.tick(wallMs)), ...record.former];
    this.#table.put(record.service.key, record.id, over, () => undefined);
  }

  /** Continues this run under a higher epoch, because peers know a later epoch of this replica. */
  raise(epoch: number): void {
    this.#self = { ...this.#self, epoch };
  }

  regroup(record: InstanceRecord, group: RecordLeases): void {
    const { service, id, isOwn: wasOwn } = record;
    this.#listener.stored?.({
      service: service.key,
      id,
      wasOwn,
      wasForeign: !wasOwn,
      hasNewEnds: false,
    });
    record.regroup(group);
  }

  /** Records a call that found no instance of a service, which keeps the service from being forgotten. */
  missed(namespace: string, name: string): void {
    this.#table.directory.called(namespace, name);
  }

  forgetOld(time: RegistryTime): void {
    this.tombstones.forgetOld(time);
    for (const { key } of this.#table.directory.forgetOld(time.nowMs, this.retentionMs))
      this.#listener.forgotten?.(key);
  }

  #decisionFor(
    key: ServiceKey,
    { instance, processAgeMs }: RegisterInput,
    known: ProcessState | undefined,
    [previous]: InstanceState,
    time: RegistryTime,
  ): DrainDecision {
    const startedAtMs = processAgeMs === undefined ? undefined : time.wallMs - processAgeMs;
    const decision = known?.decision ?? inheritedDecision(previous?.decision, startedAtMs);
    const maintenanceRevision = decision.isDraining ? undefined : this.maintenanceOf(key, instance);
    return maintenanceRevision === undefined
      ? decision
      : nextDecision(decision, true, { maintenanceRevision }, 0);
  }

  /** Applies a merged state. This replica's direct contact with the client overrides other replicas' guesses. */
  #apply(
    service: ServiceKey,
    id: InstanceId,
    joined: InstanceState,
    time: RegistryTime,
    group: RecordLeases | undefined,
  ): void {
    const record = this.services.get(service)?.records.get(id);
    const own = record?.isOwn === true ? record : undefined;
    const guess = own && findGuess(own, joined);
    const fact = own && guess && reclaimFromGuess(own, guess, this.#self, time.nowMs);
    const state = fact === undefined ? joined : joinStates(joined, [fact]);
    this.#table.put(
      service,
      id,
      state,
      (process, present) => group ?? this.#groupOf(process, present, time.nowMs),
    );
    // Publish the state even if the instance was not reclaimed, because the replicas in contact with this replica have
    // ignored the peer's guess.
    if (guess !== undefined) this.#listener.written(service, id);
    const repeatedHlc = own?.isGone === true ? this.dates.lastRepeated(own) : undefined;
    if (own === undefined || repeatedHlc === undefined) return;
    if (!wasResentAfterEnd(own, this.stateOf(service, id), repeatedHlc)) return;
    const instance = { ...own.instance, registrationId: "", generation: 0 } as ValidInstance;
    const machine = machineOf(own.instance.registrationId);
    this.register(
      { instance, defaults: own.defaults, machine },
      () => own.group,
      time,
      repeatedHlc,
    );
  }

  #amend(record: InstanceRecord, change: Partial<Attachment>, group = record.group): void {
    const { process, former, service, id } = record;
    const revision = revisionAfter(process.attachment, this.#self);
    const adoption = record.adoption + Number(hasHigherEpoch(process.attachment, this.#self));
    const attachment = { ...process.attachment, adoption, ...change, owner: this.#self, revision };
    this.#write(service.key, id, [{ ...process, attachment }, ...former], group);
  }

  /** Applies and replicates a local change. @param group default: the record's current lease group */
  #write(service: ServiceKey, id: InstanceId, state: InstanceState, group?: RecordLeases): void {
    this.#table.put(service, id, state, () => group);
    this.#listener.written(service, id);
  }

  /** Returns the lease group for a process that was received from another replica. */
  #groupOf(
    { attachment, registrationId }: ServedProcess,
    record: InstanceRecord | undefined,
    nowMs: number,
  ): RecordLeases {
    const { owner, instance } = attachment;
    if (owner.replicaId !== this.#self.replicaId) return this.#foreignGroup(owner.replicaId, nowMs);
    if (record?.isOwn === true && record.process.registrationId === registrationId)
      return record.group;
    // An earlier run of this replica owned the process. Its client may be attached to an unreachable replica.
    if (this.asksUnowned) return this.unowned.group;
    const { leaseMs } = instance;
    const heardAtMs = Math.max(nowMs, this.#recoversUntilMs - leaseMs);
    const group = new LeaseGroup<InstanceRecord>(leaseMs, "", heardAtMs);
    this.leases.add(group);
    return group;
  }

  #foreignGroup(replicaId: string, nowMs: number): RecordLeases {
    return this.foreign.getOrInsertComputed(
      replicaId,
      () => new LeaseGroup(DEFAULT_LEASE_MS, "", nowMs, replicaId),
    );
  }
}
