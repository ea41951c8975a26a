import { scopedIdOf } from "../../../../core/consul/names.ts";
import type { RemovalReason } from "../../../../core/model/endpoint.ts";
import { hostOf } from "../../../../core/model/host-port.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { Random } from "../../../../core/model/random.ts";
import type { InstanceRecord } from "../../../../core/registry/record.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import type { Prober } from "../../../../ports/prober.ts";
import type {
  AttachSession,
  AttachSink,
  RegistryService,
} from "../../../../ports/registry-service.ts";
import { repeat } from "../../../../timing/repeat.ts";
import type { Contact } from "../../contact.ts";
import { leaseOf } from "../../registry/attach-sessions.ts";
import type { JournaledRegistry } from "../../registry/journaled-registry.ts";
import { inputOf, LEASE_MS } from "./consul-instance.ts";
import { KeptService, type Place } from "./kept-service.ts";
import { isOfAnotherMachine } from "./machines.ts";
import { callerOf, joinedFor, type Registration } from "./registration.ts";
import type { CheckResult } from "./running-check.ts";
import { type Found, ServiceIndex } from "./service-index.ts";
import { SilentChecks } from "./silent-checks.ts";

/** Two beats may be late. */
const BEAT_MS = LEASE_MS / 3;

/** Each write reaches every agent, so an output that changes alone waits. Consul waits five minutes. */
const OUTPUT_DELAY_MS = 60_000;

/** Changes are taken from the registry itself. */
const SINK: AttachSink = { isLocal: true, notice() {}, drain() {}, end() {} };

export interface ServiceManagerOptions {
  readonly registry: RegistryService;
  readonly records: Pick<JournaledRegistry, "records" | "observe" | "save" | "expire">;
  readonly contact: Contact;
  /** Where others reach this machine, `host:port`; left out when only its own programs do. */
  readonly advertise?: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
  readonly log: Log;
}

/**
 * Keeps the leases and runs the checks of the Consul services that this replica owns, however it came to own them: by a
 * request, from its disk, or by adoption after another replica died.
 */
export class ServiceManager {
  readonly index = new ServiceIndex();
  /** At which others reach this machine. */
  readonly host: string;
  readonly #options: ServiceManagerOptions;
  readonly #kept = new Map<InstanceRecord, KeptService>();
  /** One for each caller, with its rights. */
  readonly #sessions = new Map<string, AttachSession>();
  /** Adopted by a replica that does not keep them, as of the last beat. */
  #neglected = new Set<InstanceRecord>();
  readonly #silent: SilentChecks;
  readonly #stopBeats: () => void;
  #isStopped = false;
  #heardAll = true;

  constructor(options: ServiceManagerOptions) {
    this.#options = options;
    const { records, clock, advertise = "127.0.0.1:0" } = options;
    this.host = hostOf(advertise);
    this.#silent = new SilentChecks({ ...options, kept: this.#kept, host: this.host });
    for (const service of records.records.services.values()) {
      for (const record of service.records.values()) this.index.update(record);
    }
    records.observe({
      upserted: (record) => this.#upserted(record),
      removed: (record, reason) => this.#removed(record, reason),
      handedOver: (record) => this.#drop(record),
    });
    this.#stopBeats = repeat(clock, BEAT_MS, () => this.#beat());
    this.#takeUnkept();
  }

  get kept(): ReadonlyMap<InstanceRecord, KeptService> {
    return this.#kept;
  }

  /** With the present results, if this replica runs its checks. */
  present(found: Found): Found {
    const registration = this.#kept.get(found.record)?.registration;
    return registration === undefined ? found : { record: found.record, registration };
  }

  /**
   * Registers a service here, in place of the one that is there, and starts its checks.
   * @throws MeshError when it is refused; the former one stays then
   */
  keep(
    registration: Registration,
    place: Place,
    caller: Principal,
    isTakenOver = false,
  ): InstanceRecord {
    const { clock, random, prober, records, contact } = this.#options;
    const kept: KeptService = new KeptService(registration, place, caller, {
      ...{ clock, random, prober },
      changed: () => {
        kept.changedAtMs = clock.nowMs();
        this.#rewrite(kept);
      },
      silent: () => this.#countsSilence(kept),
      outputChanged: () => {
        kept.hasNewOutput = true;
      },
      givenUp: () => this.#giveUp(kept),
    });
    if (isTakenOver) kept.isProvisional = !contact.hearsEveryone;
    else kept.changedAtMs = clock.nowMs();
    const former = records.records.find({ ...place, registrationId: "" });
    if (former?.isOwn === false) kept.takenAtMs = clock.nowMs();
    const replaced = former && this.#kept.get(former);
    // Before the write, which must not be taken for another machine's.
    if (former !== undefined) this.#kept.delete(former);
    try {
      const record = this.#write(kept);
      replaced?.stop();
      this.#kept.set(record, kept);
      kept.start(isTakenOver);
      return record;
    } catch (error) {
      if (former !== undefined && replaced !== undefined) this.#kept.set(former, replaced);
      throw error;
    }
  }

  /** Makes this replica the owner of a service, as it is. A refusal is logged. */
  takeOver(registration: Registration, place: Place): InstanceRecord | undefined {
    const caller = callerOf(registration);
    return this.#attempt(registration, () => this.keep(registration, place, caller, true));
  }

  /** What a program says of its TTL check. @returns its service; `undefined` when this replica does not run that check */
  report(record: InstanceRecord, checkId: string, result: CheckResult): KeptService | undefined {
    const kept = this.#kept.get(record);
    const check = kept?.checks.get(checkId);
    if (kept === undefined || check === undefined) return undefined;
    this.#setProvisional(kept, false);
    check.report(result);
    return kept;
  }

  /** Its program has registered it again without a change: a sign of life, and newer than a deregistration elsewhere. */
  repeat(kept: KeptService): void {
    kept.isProvisional = false;
    this.#write(kept, { ...kept.place, registrationId: "" });
    for (const check of kept.checks.values()) check.renew();
  }

  /** Its services stay registered until their leases run out, or another replica adopts them. */
  stop(): void {
    this.#isStopped = true;
    this.#stopBeats();
    this.#silent.stop();
    for (const kept of this.#kept.values()) kept.stop();
    for (const session of this.#sessions.values()) session.closed();
  }

  /** An adopted service is taken at once: without an owner it would expire if its port is closed, where its check should fail. */
  #upserted(record: InstanceRecord): void {
    this.index.update(record);
    if (!record.isOwn || this.#kept.has(record) || !this.index.has(record)) return;
    queueMicrotask(() => {
      const registration = this.#kept.has(record) ? undefined : this.index.registrationOf(record);
      if (registration !== undefined && record.isOwn) this.takeOver(registration, leaseOf(record));
    });
  }

  #beat(): void {
    for (const session of this.#sessions.values()) session.beat();
    this.#takeUnkept();
    this.#noteContact();
    const { clock, contact } = this.#options;
    const [nowMs, { hearsEveryone }] = [clock.nowMs(), contact];
    for (const kept of this.#kept.values()) {
      if (kept.takenAtMs !== undefined && contact.isShared(kept.takenAtMs)) {
        kept.takenAtMs = undefined;
        for (const check of kept.checks.values()) check.expireLater();
      }
      // A replica that lacks the last write may take itself for the owner, and receive the reports.
      if (kept.isProvisional && hearsEveryone && contact.isShared(kept.writtenAtMs))
        this.#setProvisional(kept, false);
      if (kept.hasNewOutput && nowMs - kept.writtenAtMs >= OUTPUT_DELAY_MS) this.#rewrite(kept);
    }
    void this.#silent.review();
  }

  /** Silence proves nothing while a replica is out of reach: the program may be speaking to that one. */
  #countsSilence(kept: KeptService): boolean {
    const isSure = !kept.isProvisional && kept.takenAtMs === undefined;
    const isSteady = this.#noteContact();
    if (isSure && isSteady) return true;
    this.#setProvisional(kept, true);
    return false;
  }

  /** @returns whether this replica hears all others, and did when it last looked */
  #noteContact(): boolean {
    const heardAll = this.#heardAll;
    this.#heardAll = this.#options.contact.hearsAll;
    if (this.#heardAll && !heardAll) {
      for (const kept of this.#kept.values())
        for (const check of kept.checks.values()) check.extend();
    }
    return heardAll && this.#heardAll;
  }

  #setProvisional(kept: KeptService, isProvisional: boolean): void {
    if (kept.isProvisional === isProvisional) return;
    kept.isProvisional = isProvisional;
    if (!isProvisional) for (const check of kept.checks.values()) check.endDoubt();
    this.#rewrite(kept);
  }

  #rewrite(kept: KeptService): void {
    this.#attempt(kept.registration, () => this.#write(kept));
  }

  /** An adopter without a Consul port leaves a service suspect; after a beat, any replica with one takes it. */
  #takeUnkept(): void {
    const unkept: InstanceRecord[] = [];
    for (const record of this.index.records) {
      if (record.isSuspect || (record.isOwn && !this.#kept.has(record))) unkept.push(record);
    }
    const former = this.#neglected;
    this.#neglected = new Set(unkept.filter(({ isOwn }) => !isOwn));
    for (const record of unkept.filter((one) => one.isOwn || former.has(one))) {
      const registration = this.index.registrationOf(record);
      if (registration !== undefined) this.takeOver(registration, leaseOf(record));
    }
  }

  #write(kept: KeptService, place = kept.place): InstanceRecord {
    const { registry, clock } = this.#options;
    const { caller, registration, isProvisional } = kept;
    const key = sessionKey(caller);
    const revoke = (): void => this.#judgeAgain(key);
    const session =
      this.#sessions.get(key) ?? registry.attach(caller, "consul", { ...SINK, revoke });
    this.#sessions.set(key, session);
    const [result] = session.register([kept], () => ({
      ...inputOf(registration, place, registry.replicaId),
      isProvisional,
    }));
    if (result === undefined || result instanceof MeshError) throw result;
    kept.place = leaseOf(result);
    kept.writtenAtMs = clock.nowMs();
    kept.hasNewOutput = false;
    return result;
  }

  /** A caller has lost a right: the services that it may no longer register are not renewed or probed. */
  #judgeAgain(key: string): void {
    this.#sessions.get(key)?.closed();
    this.#sessions.delete(key);
    for (const [record, kept] of [...this.#kept]) {
      if (sessionKey(kept.caller) !== key) continue;
      if (!this.#attempt(kept.registration, () => this.#write(kept))) this.#drop(record);
    }
  }

  #attempt<T>({ definition }: Registration, write: () => T): T | undefined {
    try {
      return this.#isStopped ? undefined : write();
    } catch (err) {
      const fields = { err, service: definition.name, id: definition.id };
      this.#options.log.warn(fields, "a service of the Consul API was refused");
      return undefined;
    }
  }

  #removed(record: InstanceRecord, reason: RemovalReason): void {
    const kept = this.#drop(record);
    this.index.remove(record);
    if (kept === undefined || reason === "deregistered" || reason === "evicted") return;
    const isReplaced = reason === "superseded" && record.instance.health === "unhealthy";
    // The registry is in the middle of its change.
    queueMicrotask(() => this.#comeBack(kept, isReplaced));
  }

  /**
   * Its lease ran out while this process stalled, or two machines took one ID at different replicas at once.
   * @param isReplaced it fails its checks and has had a successor, so a free ID means that its program has left
   */
  #comeBack({ registration, place }: KeptService, isReplaced: boolean): void {
    const holder = this.#options.records.records.find({ ...place, registrationId: "" });
    const theirs = holder && this.index.registrationOf(holder);
    if (holder === undefined && !isReplaced) this.takeOver(registration, place);
    else if (theirs !== undefined && isOfAnotherMachine(registration, theirs, true)) {
      this.takeOver(registration, {
        ...place,
        instanceId: scopedId(registration),
        registrationId: "",
      });
    }
  }

  #drop(record: InstanceRecord): KeptService | undefined {
    const kept = this.#kept.get(record);
    this.#kept.delete(record);
    kept?.stop();
    return kept;
  }

  /** A deregistration is final at every replica, so only one that hears them all may decide it. @returns whether it ends */
  #giveUp({ caller, place, isProvisional, registration: { definition } }: KeptService): boolean {
    const { registry, records, contact, log } = this.#options;
    const record = records.records.find(place);
    if (contact.isCutOff || record === undefined) return false;
    const fields = { service: definition.name, id: definition.id };
    log.warn(fields, "was critical for too long and is deregistered");
    if (contact.hearsEveryone && !isProvisional) {
      registry
        .deregister(caller, place)
        .catch((err: unknown) => log.warn({ ...fields, err }, "could not be deregistered"));
    } else {
      this.#drop(record);
      records.expire(record);
    }
    return true;
  }
}

function sessionKey(caller: Principal): string {
  return `${caller.name} ${joinedFor(caller) ?? ""}`;
}

/** The instance's id while another machine's service has the plain one. */
export function scopedId({ definition, node, machine }: Registration): Place["instanceId"] {
  const { value } = definition.address;
  const isShared =
    definition.address.kind === "unix" || /^(127\.0\.0\.1|::1|localhost)$/.test(value);
  return scopedIdOf(definition.id, node?.name ?? (isShared ? machine : value));
}
