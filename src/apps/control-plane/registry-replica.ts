import { isExternal } from "../../discovery/core/external-view.ts";
import type { ReplicaKnowledge } from "../../discovery/core/replica-knowledge.ts";
import type { ServiceView } from "../../discovery/core/service-view.ts";
import type { Discovery } from "../../discovery/discovery.ts";
import type { DrainResult } from "../../drains/core/drain-result.ts";
import type { DrainWaiter } from "../../drains/drain-waits.ts";
import { recordDrain } from "../../drains/operator-drains.ts";
import type { AttachSessions, OpenAttachSession } from "../../registry/attach-sessions.ts";
import type { AttachSink } from "../../registry/attach-sink.ts";
import type { PeerContact } from "../../registry/contact.ts";
import type { RegisterInput } from "../../registry/core/admission.ts";
import type { InstanceRecord, RegisteredService } from "../../registry/core/record.ts";
import type { LeaseKey, LeaseResult, Registry } from "../../registry/core/registry.ts";
import { findRecord } from "../../registry/find-record.ts";
import type { JournaledRegistry } from "../../registry/journaled-registry.ts";
import { LateDeregistrations } from "../../registry/late-deregistrations.ts";
import { instancesOf, servicesOf } from "../../registry/listing.ts";
import type { Page, PageRequest } from "../../registry/page.ts";
import type { Renewals } from "../../registry/renewals.ts";
import type { Metadata } from "../../shared/core/instance.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { missingServiceError } from "./missing-service.ts";

export interface RegistryReplicaOptions {
  /** A clock whose wall time is the cluster's agreed time. */
  readonly clock: Clock;
  readonly registry: JournaledRegistry;
  readonly sessions: AttachSessions;
  readonly discovery: Discovery;
  readonly renewals: Renewals;
  readonly drains: DrainWaiter;
  readonly knowledge: ReplicaKnowledge;
  readonly contact: PeerContact;
}

/** The entry point for all registry operations on any replica. Authorisation happens earlier, in `access`. */
export class RegistryReplica {
  readonly replicaId: string;
  readonly registry: Registry;
  readonly sessions: AttachSessions;
  readonly lateDeregistrations: LateDeregistrations;
  readonly #options: RegistryReplicaOptions;
  readonly #firstAsked = new WeakMap<InstanceRecord, { registrationId: string; atMs: number }>();

  constructor(options: RegistryReplicaOptions) {
    this.#options = options;
    this.replicaId = options.registry.replicaId;
    this.registry = options.registry.records;
    this.sessions = options.sessions;
    this.lateDeregistrations = new LateDeregistrations(
      options.clock,
      options.contact,
      this.registry.dates,
    );
  }

  /** @throws MeshError when the registration is refused */
  register(input: RegisterInput): InstanceRecord {
    return this.#options.registry.registerAlone(input);
  }

  trySave(record: InstanceRecord): Promise<void> | undefined {
    return this.#options.registry.trySave(record);
  }

  /** Synchronous when this replica owns all of the leases. @throws MeshError NOT_SYNCED */
  renew(leases: readonly LeaseKey[]): LeaseResult[] | Promise<LeaseResult[]> {
    return this.#options.renewals.renew(leases);
  }

  /**
   * Resolves when the removal is on disk. @param atHlc the time of the request; defaults to the current time
   * @returns the id of the removed registration. @throws MeshError
   */
  async deregister(lease: LeaseKey, atHlc?: number): Promise<string> {
    const known = this.registry.find(lease);
    await this.#options.registry.deregister([lease], atHlc);
    return (known ?? this.#find(lease)).instance.registrationId;
  }

  /** Resolves when the removal is on disk. @returns the id of the removed registration. @throws MeshError */
  async evict(lease: LeaseKey): Promise<string> {
    const record = this.#find(lease);
    await this.#options.registry.evict(record);
    return record.instance.registrationId;
  }

  /** Waits up to `deadlineMs` until no agent needs the instance. @throws MeshError */
  async drain(lease: LeaseKey, deadlineMs: number, signal: AbortSignal): Promise<DrainResult> {
    const question = await recordDrain(this.#options, lease, true);
    return this.#options.drains.until(question, deadlineMs, signal);
  }

  /** @returns the revision of the operator's decision. @throws MeshError */
  async undrain(lease: LeaseKey): Promise<number> {
    return (await recordDrain(this.#options, lease, false)).operatorRevision;
  }

  /** @throws MeshError LIMIT_REACHED or DRAINING */
  attach(clientId: string, sink: AttachSink): OpenAttachSession {
    return this.sessions.open(clientId, sink);
  }

  /** Services of one namespace, or of all with `""`. */
  listServices(namespace: string, page: PageRequest): Page<RegisteredService> {
    return servicesOf(this.registry, namespace, page);
  }

  /** @throws MeshError SERVICE_NOT_FOUND, or NOT_SYNCED if this replica may lack records */
  listInstances(key: ServiceKey, metadata: Metadata, page: PageRequest): Page<InstanceRecord> {
    const { knowledge, discovery } = this.#options;
    const service = this.registry.services.get(key);
    if (!service?.records.size && isExternal(discovery.find(key)))
      return { items: [], nextPageToken: "" };
    if (service === undefined || (service.records.size === 0 && !knowledge.canReportNotFound))
      throw missingServiceError(key, knowledge);
    return instancesOf(service, metadata, page);
  }

  /** @throws MeshError SERVICE_NOT_FOUND, or NOT_SYNCED if this replica may lack records */
  resolve(key: ServiceKey): ServiceView {
    const view = this.#options.discovery.find(key);
    if (view?.exists === true) return view;
    throw missingServiceError(key, this.#options.knowledge);
  }

  /** Whether the registration has reached the other replicas. A record that a peer owns is already replicated. */
  isAnnounced(record: InstanceRecord): boolean {
    const { clock, contact } = this.#options;
    const { registrationId } = record.instance;
    if (!record.isOwn) return true;
    // Measure from this method's first call: the registration time is old if the process reconnected or retried.
    let asked = this.#firstAsked.get(record);
    if (asked?.registrationId !== registrationId) {
      asked = { registrationId, atMs: clock.nowMs() };
      this.#firstAsked.set(record, asked);
    }
    return contact.isShared(asked.atMs);
  }

  /** Milliseconds until the lease ends; negative while expiry is frozen. */
  leaseRemainingMs({ isOwn, instance, group }: InstanceRecord): number {
    // Only the owning replica knows when the client last renewed the lease.
    return isOwn ? group.dueAtMs - this.#options.clock.nowMs() : instance.leaseMs;
  }

  /** Sends changes that were made in `registry` to agents and other replicas. */
  publish(): void {
    this.#options.registry.publish();
  }

  /** Starts rejecting registrations, and asks sessions to move to another replica. */
  startDraining(retryAfterMs: number): void {
    this.#options.registry.close();
    this.lateDeregistrations.stop();
    this.sessions.drain(retryAfterMs);
  }

  #find(lease: LeaseKey): InstanceRecord {
    return findRecord(this.registry, lease, this.#options.knowledge.canReportNotFound);
  }
}
