import type { AttachSession, RegistryService } from "../../../../api/registry-service.ts";
import { leaseOf } from "../../../../registry/attach-sessions.ts";
import type { AttachSink } from "../../../../registry/attach-sink.ts";
import type { PeerContact } from "../../../../registry/contact.ts";
import type { InstanceRecord } from "../../../../registry/core/record.ts";
import type { JournaledRegistry } from "../../../../registry/journaled-registry.ts";
import { machineScopedId } from "../../../../shared/core/consul-names.ts";
import type { RemovalReason } from "../../../../shared/core/endpoint.ts";
import { hostOf } from "../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Random } from "../../../../shared/core/random.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Prober } from "../../../../shared/probe/prober.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { CONSUL_LEASE_MS, toRegisterInput } from "./consul-instance.ts";
import { InconclusiveCheckProber } from "./inconclusive-check-prober.ts";
import { isOfAnotherMachine } from "./machines.ts";
import { OwnedConsulService, type RegistryLocation } from "./owned-consul-service.ts";
import {
  type ConsulRegistration,
  callerServicesToSave,
  registeringCallerOf,
} from "./registration.ts";
import type { CheckResult } from "./running-check.ts";
import { ConsulServiceIndex, type ConsulServiceRecord } from "./service-index.ts";

/** The heartbeat interval. A lease survives two late heartbeats. */
const BEAT_MS = CONSUL_LEASE_MS / 3;

/** Delays a write that only changes a check's output, because each write reaches every agent. Consul waits five minutes. */
const OUTPUT_DELAY_MS = 60_000;

/** A no-op sink, because the manager observes changes directly in the registry. */
const SINK: AttachSink = { isLocal: true, notice() {}, drain() {}, end() {} };

export interface ConsulManagerOptions {
  readonly registry: RegistryService;
  readonly records: Pick<JournaledRegistry, "records" | "observe" | "save" | "expire">;
  readonly contact: PeerContact;
  /** This machine's advertised `host:port`. Omitted if only local clients connect. */
  readonly advertise?: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
  readonly log: Log;
}

/**
 * Renews the leases and runs the checks of the Consul services that this replica owns, whether they were registered
 * here, restored from disk, or adopted from a dead replica.
 */
export class ConsulServiceManager {
  readonly index = new ConsulServiceIndex();
  readonly host: string;
  readonly #options: ConsulManagerOptions;
  readonly #kept = new Map<InstanceRecord, OwnedConsulService>();
  /** One Attach session per caller, so that writes use that caller's rights. */
  readonly #sessions = new Map<string, AttachSession>();
  /** The records that, at the last heartbeat, belonged to another replica that did not run their checks. */
  #neglected = new Set<InstanceRecord>();
  readonly #silent: InconclusiveCheckProber;
  readonly #stopBeats: () => void;
  #isStopped = false;
  #heardAll = true;
  /** When a peer was last out of reach. A change can count as shared while such a peer lacks it. */
  #missedPeerAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ConsulManagerOptions) {
    this.#options = options;
    const { records, clock, advertise = "127.0.0.1:0" } = options;
    this.host = hostOf(advertise);
    this.#silent = new InconclusiveCheckProber({ ...options, kept: this.#kept, host: this.host });
    for (const service of records.records.services.values()) {
      for (const record of service.records.values()) this.index.update(record);
    }
    records.observe({
      upserted: (record, former) => {
        this.#upserted(record);
        if (former === "draining" && !record.isDraining)
          queueMicrotask(() => this.#undrained(record));
      },
      removed: (record, reason) => this.#removed(record, reason),
      handedOver: (record) => this.#drop(record),
    });
    this.#stopBeats = repeatEvery(clock, BEAT_MS, () => this.#beat());
    this.#takeUnkept();
  }

  get kept(): ReadonlyMap<InstanceRecord, OwnedConsulService> {
    return this.#kept;
  }

  /** Returns `found` with the current check results, if this replica runs its checks. */
  withCurrentResults(found: ConsulServiceRecord): ConsulServiceRecord {
    const registration = this.#kept.get(found.record)?.registration;
    return registration === undefined ? found : { record: found.record, registration };
  }

  /**
   * Registers a service at this replica, replacing any existing registration, and starts its checks.
   * @throws MeshError if the registration is rejected, in which case the existing one remains
   */
  registerOwned(
    registration: ConsulRegistration,
    place: RegistryLocation,
    caller: Principal,
    isTakenOver = false,
  ): InstanceRecord {
    const { clock, random, prober, records, contact } = this.#options;
    const kept: OwnedConsulService = new OwnedConsulService(registration, place, caller, {
      clock,
      random,
      prober,
      changed: () => {
        kept.changedAtMs = clock.nowMs();
        this.#rewrite(kept);
      },
      silent: () => this.#countsSilence(kept),
      outputChanged: () => {
        kept.hasNewOutput = true;
      },
      givenUp: () => this.#giveUp(kept),
      isCutOff: () => contact.isCutOff,
    });
    if (isTakenOver) kept.isProvisional = !contact.hearsEveryone;
    else kept.changedAtMs = clock.nowMs();
    const former = records.records.find({ ...place, registrationId: "" });
    if (former?.isOwn === false) kept.takenAtMs = clock.nowMs();
    const replaced = former && this.#kept.get(former);
    // Forget the old record first. Otherwise the new record would be mistaken for another machine's registration.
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

  /** Makes this replica the owner of a service, without changing it. On rejection, logs and returns `undefined`. */
  takeOver(registration: ConsulRegistration, place: RegistryLocation): InstanceRecord | undefined {
    const caller = registeringCallerOf(registration);
    return this.#attempt(registration, () => this.registerOwned(registration, place, caller, true));
  }

  /** Records a TTL report. @returns `undefined` if this replica does not run the check */
  report(
    record: InstanceRecord,
    checkId: string,
    result: CheckResult,
  ): OwnedConsulService | undefined {
    const kept = this.#kept.get(record);
    const check = kept?.checks.get(checkId);
    if (kept === undefined || check === undefined) return undefined;
    this.#setProvisional(kept, false);
    check.report(result);
    return kept;
  }

  /** Handles an identical re-registration: renews the checks and supersedes deregistrations at other replicas. */
  repeat(kept: OwnedConsulService): void {
    kept.isProvisional = false;
    this.#write(kept, { ...kept.place, registrationId: "" });
    for (const check of kept.checks.values()) check.renew();
  }

  /** Stops all checks. Services stay registered until their leases expire or another replica adopts them. */
  stop(): void {
    this.#isStopped = true;
    this.#stopBeats();
    this.#silent.stop();
    for (const kept of this.#kept.values()) kept.stop();
    for (const session of this.#sessions.values()) session.closed();
  }

  /**
   * Starts the checks of an adopted service at once. Otherwise a closed port would expire the service instead of
   * failing its check.
   */
  #upserted(record: InstanceRecord): void {
    this.index.update(record);
    if (!record.isOwn || this.#kept.has(record) || !this.index.has(record)) return;
    queueMicrotask(() => {
      const registration = this.#kept.has(record) ? undefined : this.index.registrationOf(record);
      if (registration !== undefined && record.isOwn) this.takeOver(registration, leaseOf(record));
    });
  }

  /** A reason that outlasted its maintenance would mark a later drain, and Fabio would then skip the whole node. */
  #undrained(record: InstanceRecord): void {
    const kept = record.isDraining ? undefined : this.#kept.get(record);
    if (kept?.forgetMaintenance()) this.#rewrite(kept);
  }

  #beat(): void {
    for (const session of this.#sessions.values()) session.beat();
    this.#takeUnkept();
    this.#noteContact();
    const { clock, contact } = this.#options;
    const [nowMs, { hearsEveryone }] = [clock.nowMs(), contact];
    if (!hearsEveryone) this.#missedPeerAtMs = nowMs;
    for (const kept of this.#kept.values()) {
      if (kept.takenAtMs !== undefined && contact.isShared(kept.takenAtMs)) {
        kept.takenAtMs = undefined;
        for (const check of kept.checks.values()) check.restartTtl();
      }
      // Until peers have this replica's last write, one of them may still own the service and get its TTL reports.
      const sinceMs = Math.max(kept.writtenAtMs, this.#missedPeerAtMs);
      if (kept.isProvisional && hearsEveryone && contact.isShared(sinceMs))
        this.#setProvisional(kept, false);
      if (kept.hasNewOutput && nowMs - kept.writtenAtMs >= OUTPUT_DELAY_MS) this.#rewrite(kept);
    }
    void this.#silent.review();
  }

  /** A timeout does not count as a failure while the application may be reporting to an unreachable replica. */
  #countsSilence(kept: OwnedConsulService): boolean {
    const isSure = !kept.isProvisional && kept.takenAtMs === undefined;
    const isSteady = this.#noteContact();
    if (isSure && isSteady) return true;
    this.#setProvisional(kept, true);
    return false;
  }

  /** @returns whether all peers are reachable, both now and at the previous call */
  #noteContact(): boolean {
    const heardAll = this.#heardAll;
    this.#heardAll = this.#options.contact.hearsAll;
    if (this.#heardAll && !heardAll) {
      for (const kept of this.#kept.values())
        for (const check of kept.checks.values()) check.extend();
    }
    return heardAll && this.#heardAll;
  }

  #setProvisional(kept: OwnedConsulService, isProvisional: boolean): void {
    if (kept.isProvisional === isProvisional) return;
    kept.isProvisional = isProvisional;
    if (!isProvisional) for (const check of kept.checks.values()) check.endDoubt();
    this.#rewrite(kept);
  }

  #rewrite(kept: OwnedConsulService): void {
    this.#attempt(kept.registration, () => this.#write(kept));
  }

  /**
   * Takes over services whose checks no replica runs. This happens when a replica without a Consul port adopts a
   * service. Any replica with a Consul port then takes over after one heartbeat.
   */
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

  #write(kept: OwnedConsulService, place = kept.place): InstanceRecord {
    const { registry, clock } = this.#options;
    const { caller, registration, isProvisional } = kept;
    const key = sessionKey(caller);
    const revoke = (): void => this.#judgeAgain(key);
    const session = this.#sessions.getOrInsertComputed(key, () =>
      registry.attach(caller, "consul", { ...SINK, revoke }),
    );
    const [result] = session.register([kept], () => ({
      ...toRegisterInput(registration, place, registry.replicaId),
      isProvisional,
      // The session belongs to all callers of one name, wherever they are.
      machine: registration.machine && registry.placeOf(caller).machine,
    }));
    if (result === undefined || result instanceof MeshError) throw result;
    kept.place = leaseOf(result);
    kept.writtenAtMs = clock.nowMs();
    kept.hasNewOutput = false;
    return result;
  }

  /** Re-authorizes a caller's services after a permission was revoked, and stops managing the denied services. */
  #judgeAgain(key: string): void {
    this.#sessions.get(key)?.closed();
    this.#sessions.delete(key);
    for (const [record, kept] of [...this.#kept]) {
      if (sessionKey(kept.caller) !== key) continue;
      if (!this.#attempt(kept.registration, () => this.#write(kept))) this.#drop(record);
    }
  }

  #attempt<T>({ definition }: ConsulRegistration, write: () => T): T | undefined {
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
    // Deferred, because the registry is still applying the removal.
    queueMicrotask(() => this.#comeBack(kept, isReplaced));
  }

  /**
   * Re-registers a service whose lease expired during a process stall, or whose ID another machine took concurrently.
   * @param isReplaced whether the service was superseded while failing. If its ID is then free, its application has
   * exited, so the service is not re-registered.
   */
  #comeBack({ registration, place }: OwnedConsulService, isReplaced: boolean): void {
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

  #drop(record: InstanceRecord): OwnedConsulService | undefined {
    const kept = this.#kept.get(record);
    this.#kept.delete(record);
    kept?.stop();
    return kept;
  }

  /**
   * Removes a service that was critical for too long. A deregistration is final, so it is used only if all peers are
   * reachable. Otherwise the service's lease is expired instead.
   * @returns whether the service was removed
   */
  #giveUp({
    caller,
    place,
    isProvisional,
    registration: { definition },
  }: OwnedConsulService): boolean {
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
  return `${caller.name} ${callerServicesToSave(caller) ?? ""}`;
}

/** Returns a machine-scoped instance id, used when another machine's service holds the unscoped id. */
export function scopedId({
  definition,
  node,
  machine,
}: ConsulRegistration): RegistryLocation["instanceId"] {
  const { value } = definition.address;
  const isShared =
    definition.address.kind === "unix" || /^(127\.0\.0\.1|::1|localhost)$/.test(value);
  return machineScopedId(definition.id, node?.name ?? (isShared ? machine : value));
}
