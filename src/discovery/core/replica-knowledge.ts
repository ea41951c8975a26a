/**
 * Changes that have not arrived within this time are assumed lost with the replica that made them. The timeout restarts
 * while any replica is unreachable.
 */
export const LOST_CHANGES_TIMEOUT_MS = 30_000;

/** The state that changes only in steps, so that streams can be notified of each step. */
export interface ReplicaPhase {
  /** Whether clients have had time to reconnect since startup. */
  readonly isSettled: boolean;
  /** Whether the instances from before the restart are loaded, from a settled peer or (if standalone) from disk. */
  readonly isRestored: boolean;
  /** True until a clustered replica receives its peers' instances or times out. Its disk holds only its own instances. */
  readonly awaitsPeers: boolean;
  /** True until a clustered replica first reaches a peer or JetStream, or times out. */
  readonly awaitsContact: boolean;
  /** True from the detection of a partition until the missed changes have arrived. */
  readonly isCutOff: boolean;
}

/** The state that can change with any message from a peer. `PeerContact` describes the fields. */
export interface CurrentContact {
  readonly hasReachableRecords: boolean;
  readonly isIsolated: boolean;
  readonly isCutOff: boolean;
  readonly mayBeApart: boolean;
  readonly hasSilentPeer: boolean;
  readonly hearsAll: boolean;
}

/**
 * Decides whether a replica knows enough to give an answer. Protocols and features ask one of these questions, and do
 * not combine the underlying flags. The questions differ because wrong answers differ in cost.
 */
export class ReplicaKnowledge {
  readonly #phase: ReplicaPhase;
  readonly #contact: () => CurrentContact;
  readonly #reconnectedAtMs: number;

  /** @param reconnectedAtMs the monotonic time by which running instances have registered again */
  constructor(phase: ReplicaPhase, contact: () => CurrentContact, reconnectedAtMs: number) {
    this.#phase = phase;
    this.#contact = contact;
    this.#reconnectedAtMs = reconnectedAtMs;
  }

  /**
   * Whether an unlisted service or instance does not exist, so that clients may discard their endpoints. This reads
   * only the phase, because followers must be notified when it becomes true.
   */
  get canDenyExistence(): boolean {
    const { isSettled, isCutOff, awaitsContact } = this.#phase;
    return isSettled && !isCutOff && !awaitsContact;
  }

  /**
   * Whether clients that cannot merge lists (DNS, Consul and Nacos) may receive the known instances. A replica that
   * denies existence must serve, or it would deny the instances that it withholds.
   */
  get canServe(): boolean {
    return !this.#phase.awaitsPeers || this.canDenyExistence;
  }

  /**
   * Whether a single request may fail with "not found", because no other replica would know better. This does not
   * wait for settling, so that a mistyped name at a new server does not look like an outage.
   */
  get canReportNotFound(): boolean {
    const contact = this.#contact();
    return contact.hasReachableRecords && !contact.isCutOff && !contact.mayBeApart;
  }

  /** Whether Consul's agent API may tell a client that its own service is unknown, which makes it register again. */
  get canDenyRegistration(): boolean {
    return this.canServe && !this.#contact().isCutOff;
  }

  /** Whether a name without a local service is certainly unused, so that an import may claim it. */
  get knowsAllNames(): boolean {
    return this.canDenyExistence && this.canReportNotFound;
  }

  /** Whether the list of all services may be served. Restored state suffices, because Eureka clients need that list to start. */
  get canServeCatalog(): boolean {
    return this.#phase.isRestored || (this.#phase.isSettled && !this.#phase.awaitsContact);
  }

  /** Whether a service that the list of all services omits may be reported as missing. */
  get canDenyFromCatalog(): boolean {
    return this.canServeCatalog && !this.#phase.isCutOff;
  }

  /**
   * Whether this replica's lists may replace those that a client in simple mode received elsewhere. Settling also waits
   * for the longest restored lease (up to 5 min), but that extra wait adds no instances.
   */
  canReplaceLists(nowMs: number): boolean {
    return this.canServeCatalog && (this.#phase.isSettled || nowMs >= this.#reconnectedAtMs);
  }

  /** Whether a change that a client saw elsewhere, and that is still missing here, can no longer arrive. */
  get hasAllPeerChanges(): boolean {
    const contact = this.#contact();
    return contact.hasReachableRecords && !contact.hasSilentPeer;
  }

  /** Whether the agents that used this replica before its restart have had time to return. Drains wait for this. */
  get knowsOwnAgents(): boolean {
    return this.#phase.isSettled;
  }

  /** Whether this replica can tell which peers are running, and so which of them a drain must ask. */
  get knowsLivePeers(): boolean {
    return !this.#contact().isIsolated;
  }

  /** Whether the agents of every replica are accounted for, so that the shares of a limit add up. */
  get knowsAllAgents(): boolean {
    return this.canDenyExistence && this.hasAllPeerChanges && this.#contact().hearsAll;
  }

  /** Unlike `knowsAllAgents`, this tolerates a silent peer, so that one failed replica does not delay certificates. */
  get knowsAllGateways(): boolean {
    return this.canDenyExistence && !this.#contact().mayBeApart;
  }

  /** Whether clients should register at another replica, because their changes may not leave this one. */
  get isPartitioned(): boolean {
    return this.#phase.isCutOff;
  }
}
