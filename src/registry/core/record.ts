import type { Endpoint, EndpointState } from "../../shared/core/endpoint.ts";
import { IdMap } from "../../shared/core/id-map.ts";
import type { Instance, Protocol, ServiceDefaults } from "../../shared/core/instance.ts";
import type { InstanceId, ServiceKey } from "../../shared/core/names.ts";
import {
  compareProcesses,
  type InstanceState,
  type ProcessState,
  type ServedProcess,
} from "./instance-state.ts";
import type { LeaseGroup } from "./lease.ts";
import { ServedEndpoint } from "./served-endpoint.ts";

export type RegisteredService = ServiceEntry<InstanceRecord>;

/** Registrations that one client renews together. */
export type RecordLeases = LeaseGroup<InstanceRecord>;

const NONE: InstanceState = [];

/** The limit on former processes per instance, so that a crash loop does not grow the record. */
export const MAX_FORMER_PROCESSES = 8;

/** A registered instance: the state of its served process, and its lease group at this replica. */
export class InstanceRecord {
  readonly service: RegisteredService;
  #former: InstanceState = NONE;
  /** When the instance became suspect because its lease ran out; 0 if it is not suspect. */
  suspectSinceMs = 0;
  group: RecordLeases;
  isGone = false;
  #endpoint: ServedEndpoint;

  constructor(service: RegisteredService, process: ServedProcess, group: RecordLeases) {
    this.service = service;
    this.group = group;
    this.#endpoint = new ServedEndpoint(process);
  }

  get process(): ServedProcess {
    return this.#endpoint.process;
  }

  /** The earlier, ended processes with the same instance id, newest first. */
  get former(): InstanceState {
    return this.#former;
  }

  get state(): InstanceState {
    return this.#former === NONE ? [this.process] : [this.process, ...this.#former];
  }

  get isOwn(): boolean {
    return this.group.ownerId === "";
  }

  get id(): InstanceId {
    return this.process.attachment.instance.id;
  }

  get instance(): Instance {
    return this.process.attachment.instance;
  }

  get defaults(): ServiceDefaults | undefined {
    return this.process.attachment.defaults;
  }

  /** The number of times that the lease was taken over by another replica in the current generation. */
  get adoption(): number {
    return this.process.attachment.adoption;
  }

  get isSuspect(): boolean {
    return this.process.attachment.isSuspect;
  }

  /** When the process first registered at any replica. Determines its order among processes. */
  get firstRegisteredHlc(): number {
    return this.process.firstHlc;
  }

  get operatorRevision(): number {
    return this.process.decision.revision;
  }

  get isDraining(): boolean {
    return this.process.decision.isDraining;
  }

  /** The endpoint that agents receive. Immutable: `update` replaces it. */
  get endpoint(): Endpoint {
    return this.#endpoint;
  }

  regroup(group: RecordLeases): void {
    if (this.group === group) return;
    this.group.left();
    this.group = group;
    group.add(this);
  }

  setFormer(state: InstanceState): void {
    this.#former = state.length === 1 ? NONE : trimmed(state.slice(1));
  }

  /** Whether the record is already attached with the given content. */
  holds(instance: Instance, defaults: ServiceDefaults | undefined, isProvisional = false): boolean {
    const { process, isSuspect } = this;
    const { generation, leaseMs, health } = this.instance;
    return (
      instance.generation === generation &&
      instance.leaseMs === leaseMs &&
      instance.health === health &&
      !isSuspect &&
      isProvisional === (process.attachment.isProvisional ?? false) &&
      sameDefaults(defaults, this.defaults) &&
      this.#endpoint.matches(process, instance)
    );
  }

  /** Applies a later state of the same process. @returns true if agents must be notified */
  update(process: ServedProcess): boolean {
    const { attachment } = process;
    if (!attachment.isSuspect) this.suspectSinceMs = 0;
    if (!this.#endpoint.matches(process)) {
      this.#endpoint = new ServedEndpoint(process);
      return true;
    }
    // The content is equal: keep the older object, which the garbage collector has already promoted.
    const { generation, leaseMs, health } = attachment.instance;
    const isSame = attachment.instance === this.instance;
    const instance = isSame ? this.instance : { ...this.instance, generation, leaseMs, health };
    this.#endpoint.adopt(
      isSame ? process : { ...process, attachment: { ...attachment, instance } },
    );
    return false;
  }
}

interface Registered {
  readonly id: InstanceId;
  readonly defaults: ServiceDefaults | undefined;
  readonly process: Pick<ProcessState, "firstHlc" | "registrationId">;
}

/** A service and its instances. Kept for a while after its last instance, to be reported as empty, not unknown. */
export class ServiceEntry<Member extends Registered> {
  readonly key: ServiceKey;
  readonly namespace: string;
  readonly name: string;
  readonly records = new IdMap<Member>();
  readonly states: Record<EndpointState, number> = {
    healthy: 0,
    unhealthy: 0,
    suspect: 0,
    draining: 0,
  };
  /** The number of instances by the protocol of their first port. */
  readonly protocols: Record<Protocol, number> = { http1: 0, http2: 0, grpc: 0, tcp: 0 };
  /** The defaults of the oldest registration that has any. */
  defaults: ServiceDefaults | undefined;
  hasConflictingDefaults = false;
  /** When the last instance left, or 0. */
  emptySinceMs = 0;
  /** The registration whose defaults apply; `undefined` when it must be looked up again. */
  #decider: Member | undefined;

  constructor(key: ServiceKey, namespace: string, name: string) {
    this.key = key;
    this.namespace = namespace;
    this.name = name;
  }

  count({ state, ports }: Endpoint, change: 1 | -1): void {
    this.states[state] += change;
    if (ports[0] !== undefined) this.protocols[ports[0].protocol] += change;
  }

  /**
   * Updates the service's defaults after an instance has joined. Needs no scan, unless the new instance is the oldest.
   * @returns whether the defaults changed
   */
  joined(member: Member): boolean {
    if (member.defaults === undefined) return false;
    const decider = this.#decider;
    if (decider === undefined || isOlder(member, decider)) return this.refreshDefaults();
    this.hasConflictingDefaults ||= !sameDefaults(member.defaults, decider.defaults);
    return false;
  }

  /**
   * Updates the service's defaults after an instance has left. Needs a scan only while the instances' defaults
   * conflict.
   * @returns whether the defaults changed
   */
  left(member: Member): boolean {
    if (this.#decider === member) this.#decider = undefined;
    return member.defaults !== undefined && this.hasConflictingDefaults && this.refreshDefaults();
  }

  /**
   * Applies the defaults of the oldest registration that has any. While two versions coexist, newer
   * instances change nothing; the new defaults apply once the last old instance is gone. Derived from
   * the records alone, so all replicas agree without replicating it.
   *
   * @returns true when the defaults changed.
   */
  refreshDefaults(): boolean {
    let oldest: Member | undefined;
    let isConflicting = false;
    for (const record of this.records.values()) {
      if (record.defaults === undefined) continue;
      if (oldest !== undefined) isConflicting ||= !sameDefaults(oldest.defaults, record.defaults);
      if (oldest === undefined || isOlder(record, oldest)) oldest = record;
    }
    this.hasConflictingDefaults = isConflicting;
    this.#decider = oldest;
    // Without any registration that sets defaults, the former ones stay.
    if (oldest === undefined || sameDefaults(this.defaults, oldest.defaults)) return false;
    this.defaults = oldest.defaults;
    return true;
  }
}

function isOlder(a: Registered, b: Registered): boolean {
  return compareProcesses(a.process, b.process) < 0;
}

export function sameDefaults(
  a: ServiceDefaults | undefined,
  b: ServiceDefaults | undefined,
): boolean {
  return a?.protocol === b?.protocol && a?.policy === b?.policy;
}

/**
 * Trims the list of former processes to the limit. Always keeps the process that ended last, and the last one that was
 * not superseded. A wrong clock may have dated them early, and other replicas may still consider them live.
 */
function trimmed(former: InstanceState): InstanceState {
  if (former.length <= MAX_FORMER_PROCESSES) return former;
  const oldest = former.slice(MAX_FORMER_PROCESSES - 2);
  const byEnd = oldest.toSorted((a, b) => (b.end?.hlc ?? 0) - (a.end?.hlc ?? 0));
  const ownEnd = byEnd.find(({ end }) => end?.reason !== "superseded");
  const kept = [...new Set([byEnd[0], ownEnd ?? byEnd[0], ...oldest])].slice(0, 2);
  return [
    ...former.slice(0, MAX_FORMER_PROCESSES - 2),
    ...oldest.filter((one) => kept.includes(one)),
  ];
}
