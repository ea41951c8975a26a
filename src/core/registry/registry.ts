import type { RemovalReason } from "../model/endpoint.ts";
import type { Health } from "../model/instance.ts";
import { invariant } from "../model/invariant.ts";
import {
  type InstanceId,
  type RegistrationId,
  type ServiceKey,
  serviceKey,
} from "../model/names.ts";
import type { Origin } from "../model/origin.ts";
import type { ValidInstance } from "../model/validate-instance.ts";
import {
  completed,
  conflictOf,
  DEFAULT_REGISTRY_LIMITS,
  limitOf,
  type RegisterInput,
  type RegisterResult,
  type RegistryLimits,
} from "./admission.ts";
import { guessAbout, isRepeatedSince, reclaimed } from "./guesses.ts";
import { HybridClock } from "./hlc.ts";
import {
  type Attachment,
  type End,
  FOR_GOOD,
  type InstanceState,
  join,
  type ProcessState,
  type ServedProcess,
  served,
  UNDECIDED,
} from "./instance-state.ts";
import { InstanceTable } from "./instance-table.ts";
import { DEFAULT_LEASE_MS, LeaseGroup, LeaseWheel } from "./lease.ts";
import { attachmentOf, endedAs, hasHigherEpoch, revisionAfter } from "./own-writes.ts";
import { identityOf } from "./process-order.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";
import { RegistrationDates } from "./registration-dates.ts";
import type { RegistryListener } from "./registry-listener.ts";
import type { RegistryOptions } from "./registry-options.ts";
import { DEFAULT_RETENTION_MS } from "./retention.ts";
import type { TableDigest } from "./table-digest.ts";
import { isForgotten, type Tombstones } from "./tombstones.ts";
import { newLease, UnownedRecords } from "./unowned.ts";

/** Identifies a lease. An empty registrationId matches any registration of the instance id. */
export interface LeaseKey {
  readonly service: ServiceKey;
  readonly instanceId: InstanceId;
  readonly registrationId: RegistrationId | "";
}

export type LeaseResult = "renewed" | "not-found" | "superseded" | "evicted";

/**
 * Gives a registration its lease group: the session's, or a single one for a unary call.
 * @param present the record that holds the id until now
 */
export type LeaseFor = (leaseMs: number, present: InstanceRecord | undefined) => RecordLeases;

/** Monotonic and wall time. */
export interface RegistryTime {
  readonly nowMs: number;
  readonly wallMs: number;
}

/**
 * The registered instances. One rule decides each of them: `instance-state.ts`. Deterministic: time is an argument,
 * and effects go to the listener.
 */
export class Registry {
  readonly services: InstanceTable["services"];
  readonly tombstones: Tombstones;
  readonly leases = new LeaseWheel<InstanceRecord>();
  readonly unowned = new UnownedRecords();
  /** The records of each other replica: never in the wheel, because only their owner hears their clients. */
  readonly foreign = new Map<string, RecordLeases>();
  /** Orders processes that claim one id. */
  readonly hlc = new HybridClock();
  readonly dates: RegistrationDates;
  #self: Origin;
  readonly #limits: RegistryLimits;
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
    this.#recoversUntilMs = options.recoversUntilMs ?? Number.NEGATIVE_INFINITY;
    this.dates = new RegistrationDates(this.hlc, options);
    this.asksUnowned = options.asksUnowned ?? false;
  }

  get instanceCount(): number {
    return this.#table.instanceCount;
  }

  /** This run of this replica. */
  get self(): Origin {
    return this.#self;
  }

  /** How many instances a replica owns, this one or another. */
  ownedCount(replicaId: string): number {
    if (replicaId !== this.#self.replicaId) return this.foreign.get(replicaId)?.size ?? 0;
    return [...this.foreign.values()].reduce((left, { size }) => left - size, this.instanceCount);
  }

  /** Grows with every change that a snapshot must contain. */
  get changeCount(): number {
    return this.#table.changeCount;
  }

  /**
   * Registers a process, or changes its registration. An older process than the served one is refused.
   * @param atHlc when a new process registered; by default now
   */
  register(
    input: RegisterInput,
    groupFor: LeaseFor,
    time: RegistryTime,
    atHlc?: number,
  ): RegisterResult {
    const { instance, defaults } = input;
    const service = this.#table.directory.find(instance.namespace, instance.service);
    const key = service?.key ?? serviceKey(instance.namespace, instance.service);
    const record = service?.records.get(instance.id);
    const state = record?.state ?? this.#table.stateOf(key, instance.id);
    const claim = this.dates.claimOf(input, time, state[0]);
    const { registrationId, returnsAtHlc = atHlc } = identityOf(key, instance, state, claim);
    const known = state.find((process) => process.registrationId === registrationId);
    // The claim is about the id that the client sent, not about a new one in its place.
    const believed = registrationId === instance.registrationId ? claim.firstHlc : undefined;
    const firstHlc = known?.firstHlc ?? believed;
    const refusal =
      conflictOf({ key, instance, registrationId, state, firstHlc }) ??
      this.dates.refusalOf(input, known, time) ??
      (record === undefined ? limitOf(this.#table, this.#limits, key, service) : undefined);
    if (refusal !== undefined) return refusal;

    const to = service ?? this.#table.directory.add(key, instance.namespace, instance.service);
    const attached = completed(instance, to, registrationId, known);
    const group = groupFor(instance.leaseMs, record);
    // Manual registrations are repeated instead of renewed.
    if (record?.isOwn === true && record.holds(attached, defaults, input.isProvisional))
      this.regroup(record, group);
    else {
      const process: ProcessState = {
        registrationId,
        firstHlc: known?.firstHlc ?? this.dates.firstOf(returnsAtHlc, believed, time, state[0]),
        attachment: attachmentOf(attached, input, this.#self, known?.attachment),
        decision: known?.decision ?? UNDECIDED,
        end: known?.end,
      };
      this.#write(key, attached.id, join(state, [process]), group);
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

  /** All that is known of an instance, over or not. */
  stateOf(service: ServiceKey, id: InstanceId): InstanceState {
    return this.#table.stateOf(service, id);
  }

  /** Sums of all states, for another replica to compare with its own. */
  get digest(): TableDigest {
    return this.#table.digest;
  }

  /** Why `find` has no record of a lease. */
  whyMissing({ service, instanceId, registrationId }: LeaseKey): "not-found" | "superseded" {
    if (registrationId === "") return "not-found";
    const state = this.stateOf(service, instanceId);
    const end = state.find((process) => process.registrationId === registrationId)?.end;
    const isOut = end?.generation === FOR_GOOD && end.reason !== "deregistered";
    return isOut || served(state) !== undefined ? "superseded" : "not-found";
  }

  /** Whether an operator has evicted the registration. */
  wasEvicted({ service, instanceId, registrationId }: LeaseKey): boolean {
    const state = this.stateOf(service, instanceId);
    return state.some(
      (one) => one.registrationId === registrationId && one.end?.reason === "evicted",
    );
  }

  renew(lease: LeaseKey, nowMs: number): LeaseResult {
    const record = this.find(lease);
    if (record === undefined) return this.whyMissing(lease);
    // Restored and unowned records share a group, but not a client.
    if (record.isOwn && record.group.sessionId === "" && !this.hasSingleLease(record, nowMs))
      this.regroup(record, newLease(this.leases, record, nowMs));
    this.heard(record.group, nowMs);
    return "renewed";
  }

  /** Whether this replica keeps a lease for this record alone, without a session, that a renewal can only make longer. */
  hasSingleLease({ group, isOwn }: InstanceRecord, nowMs: number): boolean {
    if (!isOwn || group.sessionId !== "" || group === this.unowned.group) return false;
    // A restored lease may start in the future, and the wheel would not notice that it is due earlier.
    return group.size === 1 && group.heardAtMs <= nowMs;
  }

  /** This replica's registrations whose clients are silent, or gone. */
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

  /** Marks a silent instance that may not expire now. */
  suspect(record: InstanceRecord, nowMs: number): void {
    if (record.isSuspect) return;
    record.group.hasSuspects = true;
    this.#amend(record, { isSuspect: true });
    record.suspectSinceMs = nowMs;
  }

  /** An operator's decision, about the registration of any replica. @returns its revision */
  setDraining(record: InstanceRecord, isDraining: boolean, wallMs = 0): number {
    const dated = this.dates.leastRevision(wallMs);
    if (record.isDraining === isDraining && record.operatorRevision >= dated)
      return record.operatorRevision;
    const decision = { revision: Math.max(record.operatorRevision + 1, dated), isDraining };
    this.#write(record.service.key, record.id, [{ ...record.process, decision }, ...record.former]);
    return record.operatorRevision;
  }

  /** Takes over the lease of another replica's record. @param group of this replica; it need not be in the wheel */
  adopt(record: InstanceRecord, group: RecordLeases, nowMs: number): void {
    invariant(!record.isOwn && group.ownerId === "", "a record is adopted from another replica");
    group.hasSuspects ||= record.isSuspect;
    this.#amend(record, { adoption: record.adoption + 1 }, group);
    // The former owner knew how long it was silent; this replica starts counting now.
    if (record.isSuspect) record.suspectSinceMs = nowMs;
  }

  /** Ends a registration: an expired one may return with a higher generation, any other may not. */
  remove(record: InstanceRecord, reason: RemovalReason, wallMs: number, atHlc?: number): void {
    const over = endedAs(record, reason, atHlc ?? this.hlc.tick(wallMs));
    this.#write(record.service.key, record.id, [over, ...record.former]);
  }

  /**
   * Ends a registration that this replica does not hold, so that no replica accepts it later.
   * @returns whether that was news
   */
  endUnseen({ service, instanceId, registrationId }: LeaseKey, wallMs: number): boolean {
    if (registrationId === "") return false;
    const hlc = this.hlc.tick(wallMs);
    const end: End = { generation: FOR_GOOD, adoption: 0, reason: "deregistered", hlc };
    const state = this.stateOf(service, instanceId);
    const known = state.find((process) => process.registrationId === registrationId);
    if (known?.end?.generation === FOR_GOOD) return false;
    const unseen = { registrationId, firstHlc: 0, attachment: undefined, decision: UNDECIDED, end };
    this.#write(service, instanceId, join(state, [unseen]));
    return true;
  }

  /**
   * Merges what another replica, or an earlier run of this one, knows of an instance.
   * @param group for a registration of this replica; by default its lease starts anew
   * @returns `isNews`: this replica did not know that. `isOutdated`: something of the newest process is missing
   *   in `theirs`.
   */
  merge(
    service: ServiceKey,
    id: InstanceId,
    theirs: InstanceState,
    time: RegistryTime,
    group?: RecordLeases,
  ): { readonly isNews: boolean; readonly isOutdated: boolean } {
    const ours = this.stateOf(service, id);
    const isOver = ours.length === 0 && served(theirs) === undefined;
    if (isOver && isForgotten(theirs, time.wallMs, this.retentionMs))
      return { isNews: false, isOutdated: false };
    for (const { firstHlc, end } of theirs)
      this.hlc.accepted(Math.max(firstHlc, end?.hlc ?? 0), time.wallMs);
    const joined = join(ours, theirs);
    if (joined !== ours) this.#apply(service, id, joined, time, group);
    const isOutdated = join(theirs, this.stateOf(service, id).slice(0, 1)) !== theirs;
    return { isNews: joined !== ours, isOutdated };
  }

  /** Drops another replica's record, which no replica has any more. */
  drop(record: InstanceRecord, { wallMs }: RegistryTime): void {
    const over = [endedAs(record, "expired", this.hlc.tick(wallMs)), ...record.former];
    this.#table.put(record.service.key, record.id, over, () => undefined);
  }

  /** This run continues under a higher epoch: others know a later one. */
  raise(epoch: number): void {
    this.#self = { ...this.#self, epoch };
    this.#table.changeCount++;
  }

  /** Moves a record to another lease group of this replica. */
  regroup(record: InstanceRecord, group: RecordLeases): void {
    record.regroup(group);
    this.#table.changeCount++;
  }

  /** Keeps a service known, because callers find no instance of it. */
  missed(namespace: string, name: string): void {
    this.#table.directory.called(namespace, name);
  }

  forgetOld(time: RegistryTime): void {
    this.tombstones.forgetOld(time);
    for (const { key } of this.#table.directory.forgetOld(time.nowMs, this.retentionMs))
      this.#listener.forgotten?.(key);
  }

  /** Applies a merged state, but what this replica has heard from the client outranks it. */
  #apply(
    service: ServiceKey,
    id: InstanceId,
    joined: InstanceState,
    time: RegistryTime,
    group: RecordLeases | undefined,
  ): void {
    const record = this.services.get(service)?.records.get(id);
    const own = record?.isOwn === true ? record : undefined;
    const guess = own && guessAbout(own, joined);
    const fact = own && guess && reclaimed(own, guess, this.#self, time.nowMs);
    const state = fact === undefined ? joined : join(joined, [fact]);
    this.#table.put(
      service,
      id,
      state,
      (process, present) => group ?? this.#groupOf(process, present, time.nowMs),
    );
    // Either way: replicas that hear this one have ignored the guess.
    if (guess !== undefined) this.#listener.written(service, id);
    const repeatedHlc = own?.isGone === true ? this.dates.lastRepeated(own) : undefined;
    if (own === undefined || repeatedHlc === undefined) return;
    if (!isRepeatedSince(own, this.stateOf(service, id), repeatedHlc)) return;
    const instance = { ...own.instance, registrationId: "", generation: 0 } as ValidInstance;
    this.register({ instance, defaults: own.defaults }, () => own.group, time, repeatedHlc);
  }

  /** Changes the lease of a record, as its owner. */
  #amend(record: InstanceRecord, change: Partial<Attachment>, group = record.group): void {
    const { process, former, service, id } = record;
    const revision = revisionAfter(process.attachment, this.#self);
    const adoption = record.adoption + Number(hasHigherEpoch(process.attachment, this.#self));
    const attachment = { ...process.attachment, adoption, ...change, owner: this.#self, revision };
    this.#write(service.key, id, [{ ...process, attachment }, ...former], group);
  }

  /** A change that this replica decided. @param group of the record; by default the present one */
  #write(service: ServiceKey, id: InstanceId, state: InstanceState, group?: RecordLeases): void {
    this.#table.put(service, id, state, () => group);
    this.#listener.written(service, id);
  }

  /** The lease group of a process that another replica told of. */
  #groupOf(
    { attachment }: ServedProcess,
    record: InstanceRecord | undefined,
    nowMs: number,
  ): RecordLeases {
    const { owner, instance } = attachment;
    if (owner.replicaId !== this.#self.replicaId) return this.#foreignGroup(owner.replicaId, nowMs);
    if (record?.isOwn === true) return record.group;
    // An earlier run of this replica had it: its client may be attached at a replica that is out of reach.
    if (this.asksUnowned) return this.unowned.group;
    const { leaseMs } = instance;
    const heardAtMs = Math.max(nowMs, this.#recoversUntilMs - leaseMs);
    const group = new LeaseGroup<InstanceRecord>(leaseMs, "", heardAtMs);
    this.leases.add(group);
    return group;
  }

  #foreignGroup(replicaId: string, nowMs: number): RecordLeases {
    const known = this.foreign.get(replicaId);
    if (known !== undefined) return known;
    const group = new LeaseGroup<InstanceRecord>(DEFAULT_LEASE_MS, "", nowMs, replicaId);
    this.foreign.set(replicaId, group);
    return group;
  }
}
