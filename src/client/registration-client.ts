import { Backoff } from "../shared/core/backoff.ts";
import type { Health } from "../shared/core/instance.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { RESTART_HOLD_LABEL } from "../shared/core/restart-hold.ts";
import type { Destination } from "../shared/grpc/client/destination.ts";
import { repeatTogether } from "../shared/timing/repeat.ts";
import type {
  AttachNotice,
  AttachSession,
  AttachSource,
  LeaseIdentifier,
  RegistrationResult,
} from "./attach-source.ts";
import {
  type ConnectionChange,
  type ConnectionDependencies,
  type ConnectionEvents,
  ConnectionLoop,
  type ConnectionState,
} from "./connection-loop.ts";
import type { LocalInstance } from "./local-instance.ts";
import { type InstanceLabels, withLabelsOf } from "./local-instance.ts";
import {
  isInSession,
  isKnownToServers,
  type LocalRegistration,
  leaseOfRegistration,
  MAX_REGISTER_BATCH,
  metadataToRegister,
  newLocalRegistration,
  REGISTRATION_END_MESSAGES,
  type RegistrationHandover,
  type RegistrationStatus,
  type RegistrationView,
  toHandover,
  toRegistrationRequest,
  toRegistrationView,
  withHandover,
} from "./local-registration.ts";
import { PendingDeregistrations } from "./pending-deregistrations.ts";
import { PropagationTracker } from "./propagation-tracker.ts";

/** A session ends after two missed 5 s heartbeats, which leaves a third of the default lease for failing over. */
const SILENCE_FACTOR = 2;

/** The retry backoff for a full or busy server. It is short, because such a server recovers soon. */
const BUSY_BACKOFF = { minMs: 5_000, baseMs: 1_000, capMs: 10_000 };

/** The interval at which a superseded instance tries to reclaim its id. */
const SUPERSEDED_RETRY_MS = 5_000;
const REFUSED_RETRY_MS = 60_000;

/** Shortest heartbeat interval that a server can demand. */
const MIN_BEAT_MS = 500;

/** INVALID_ARGUMENT, PERMISSION_DENIED, UNAUTHENTICATED: only an operator can fix these. */
const PERMANENT_REJECTION_CODES: ReadonlySet<number> = new Set([3, 7, 16]);

type Accepted = Extract<RegistrationResult, { kind: "accepted" }>;
type Refused = Extract<RegistrationResult, { kind: "refused" }>;

export interface RegistrationClientOptions extends ConnectionDependencies {
  readonly source: AttachSource;
  readonly clientId: string;
  readonly softwareVersion: string;
  /** Creates a unique registration id of 1 to 64 characters for each process of an instance. */
  readonly newId: () => string;
  /** Called after every change of an instance's status. */
  readonly onChange?: ((instance: RegistrationView) => void) | undefined;
  /** Called after each successful connect and each failure. */
  readonly onConnection?: (news: ConnectionChange) => void;
}

/** Keeps the local instances registered with any reachable replica of the control plane. */
export class RegistrationClient {
  readonly #options: RegistrationClientOptions;
  readonly #entries = new Map<string, LocalRegistration>();
  /** Copies of the registrations that another process maintains. They are never sent or deregistered. */
  readonly #standby = new Map<string, LocalRegistration>();
  /** Previous registrations by instance key. Servers keep them until the instance's new process has registered. */
  readonly #replaced = new Map<string, LeaseIdentifier[]>();
  readonly #loop: ConnectionLoop;
  /** Batches that the server has not answered yet, by request id. */
  readonly #batches = new Map<number, readonly LocalRegistration[]>();
  #session: AttachSession | undefined;
  #requests = 0;
  #beats = 0;
  #beatEveryMs = 0;
  #cancelBeat: () => void = () => undefined;
  #cancelRetry: (() => void) | undefined;
  #cancelAsking: (() => void) | undefined;
  readonly #pending: PendingDeregistrations;
  readonly #announcements: PropagationTracker;
  readonly #busyBackoff: Backoff;
  #isConnecting = false;
  #isStopping = false;

  constructor(options: RegistrationClientOptions) {
    this.#options = options;
    this.#busyBackoff = new Backoff(options.random, BUSY_BACKOFF);
    this.#pending = new PendingDeregistrations(options.clock);
    this.#announcements = new PropagationTracker({
      clock: options.clock,
      beat: () => this.#beat(),
      onAnnounced: (entry) => {
        entry.isAnnounced = true;
        this.#become(entry, entry.status);
      },
    });
    this.#loop = new ConnectionLoop({
      ...options,
      purpose: "attach",
      silenceFactor: SILENCE_FACTOR,
      open: (destination, events) => this.#open(destination, events),
      lost: () => this.#lost(),
      onNews: options.onConnection,
    });
  }

  get connection(): ConnectionState {
    return this.#loop.state;
  }

  views(): RegistrationView[] {
    return [...this.#entries.values(), ...this.#standby.values()].map(toRegistrationView);
  }

  describe(key: string): RegistrationHandover | undefined {
    const entry = this.#entries.get(key);
    return entry && toHandover(entry);
  }

  /** Leaves a registration to another process. @param theirs that process's state, which the instance's view shows */
  standBy(key: string, theirs: RegistrationHandover | undefined): void {
    const entry = this.#entries.get(key) ?? this.#standby.get(key);
    if (entry === undefined) return;
    if (this.#entries.delete(key)) this.#announcements.forget(entry);
    const copy = withHandover(entry, theirs ?? toHandover(entry));
    this.#standby.set(key, copy);
    if (
      copy.status !== entry.status ||
      copy.isAnnounced !== entry.isAnnounced ||
      copy.detail !== entry.detail
    )
      this.#options.onChange?.(toRegistrationView(copy));
  }

  /** Continues another process's registration after `standBy`. To the servers, the same client has reconnected. */
  resume(key: string, theirs: RegistrationHandover): void {
    const copy = this.#standby.get(key);
    if (copy === undefined) return;
    const entry = withHandover(copy, theirs);
    entry.isAnnounced &&= entry.health === "healthy";
    if (entry.health !== "healthy") entry.detail ||= copy.detail;
    this.#standby.delete(key);
    this.#entries.set(key, entry);
    const { status } = entry;
    if (status === "superseded") this.#askForIds();
    this.#become(entry, status === "superseded" || status === "evicted" ? status : "away");
    this.#registerAway();
  }

  /** Returns an instance's previous registration, which gets the traffic until the new process has registered. */
  replacedLease(key: string): LeaseIdentifier | undefined {
    return this.#replaced.get(key)?.at(-1);
  }

  /** Adds an instance, and opens the session if needed. Adding a known key again registers a new process. */
  add(local: LocalInstance): void {
    this.#standby.delete(local.key);
    const former = this.#entries.get(local.key);
    if (former !== undefined && isKnownToServers(former))
      this.#replaced.set(local.key, [
        ...this.#takeReplaced(local.key),
        leaseOfRegistration(former),
      ]);
    this.#entries.set(local.key, newLocalRegistration(local, this.#options.newId()));
    this.#connect();
    this.#registerAway();
  }

  /** Updates an instance's labels but keeps its registration, so an operator's drain or eviction stays in force. */
  relabel(key: string, labels: InstanceLabels): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    entry.local = withLabelsOf(entry.local, labels);
    if (isInSession(entry)) this.#become(entry, "away");
    this.#registerAway();
  }

  /** States whether other machines can reach the application's own ports. */
  setDirectAccess(key: string, label: string): void {
    const entry = this.#entries.get(key) ?? this.#standby.get(key);
    if (entry === undefined || entry.directAccess === label || this.#isStopping) return;
    entry.directAccess = label;
    this.relabel(key, entry.local);
  }

  /** Tells callers how long to wait for the instance's replacement once it drains. */
  announceRestart(key: string, announcement: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    entry.restartAnnouncement = announcement;
    if (!metadataToRegister(entry).has(RESTART_HOLD_LABEL))
      this.#options.log.warn(
        { instance: key },
        "callers cannot hold requests during this restart, because the instance's metadata has no room for another label",
      );
    this.relabel(key, entry.local);
  }

  /**
   * Removes an instance and deregisters it, at the latest in the next session. Resolves when a server has
   * confirmed it, or after 2 s.
   */
  async remove(key: string): Promise<void> {
    const entry = this.#entries.get(key);
    this.#entries.delete(key);
    this.#standby.delete(key);
    const own = entry !== undefined && isKnownToServers(entry) ? [leaseOfRegistration(entry)] : [];
    const leases = [...this.#takeReplaced(key), ...own];
    if (leases.length > 0) await this.#deregister(leases);
  }

  /** Deregisters instances that an earlier process has left behind, as soon as a session is open. */
  deregisterFormer(leases: readonly LeaseIdentifier[]): void {
    this.#connect();
    void this.#deregister(leases);
  }

  /** Records a probe result. The first result triggers the instance's registration. */
  healthChanged(key: string, health: Health, detail: string): void {
    const copy = this.#standby.get(key);
    if (copy !== undefined) this.#standby.set(key, { ...copy, health, detail });
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    const isNews = health !== entry.health;
    const { isAnnounced: wasAnnounced } = entry;
    if (isNews) this.#unannounce(entry);
    entry.health = health;
    entry.detail = health === "healthy" ? "" : detail;
    const { log } = this.#options;
    const fields = { instance: key, health, detail };
    if (health === "healthy") log.info(fields, "the instance is healthy");
    else log.warn(fields, "the instance is unhealthy");
    if (entry.status === "starting") {
      this.#become(entry, "away");
      this.#registerAway();
    } else if (entry.status === "registered" || entry.status === "sent") {
      this.#session?.health([{ lease: leaseOfRegistration(entry), health }]);
      if (isNews && health === "healthy") this.#announcements.expect(entry);
    }
    if (wasAnnounced && isNews) this.#become(entry, entry.status);
  }

  /**
   * Deregisters all instances, waits up to 2 s, and closes the session.
   * @returns whether a server confirmed it
   */
  async stop(): Promise<boolean> {
    this.#isStopping = true;
    this.#cancelRetry?.();
    this.#cancelAsking?.();
    const own = [...this.#entries.values()].filter(isKnownToServers).map(leaseOfRegistration);
    await this.#deregister([...[...this.#replaced.values()].flat(), ...own]);
    const isConfirmed = this.#pending.isEmpty;
    this.#loop.stop();
    return isConfirmed;
  }

  /** Keeps a stop from waiting for a control plane that is already gone, as it is when its machine shuts down. */
  expectNoReconnect(): void {
    if (this.#session === undefined) this.#pending.stopWaiting();
  }

  #takeReplaced(key: string): LeaseIdentifier[] {
    const leases = this.#replaced.get(key) ?? [];
    this.#replaced.delete(key);
    return leases;
  }

  #connect(): void {
    if (this.#isConnecting || this.#isStopping) return;
    this.#isConnecting = true;
    this.#loop.start();
  }

  #deregister(leases: readonly LeaseIdentifier[]): Promise<void> {
    const answer = this.#pending.add(leases);
    this.#sendPending();
    return answer;
  }

  #sendPending(): void {
    if (this.#session !== undefined) this.#pending.send(this.#session, () => ++this.#requests);
  }

  #open(destination: Destination, events: ConnectionEvents): { close(): void } {
    const { source, clientId, softwareVersion } = this.#options;
    const session = source.open(
      destination,
      { clientId, softwareVersion },
      {
        welcome: ({ replicaId, renewIntervalMs, replicas }) => {
          this.#session = session;
          events.welcomed(replicaId, renewIntervalMs, replicas);
          this.#beatEveryMs = renewIntervalMs;
          this.#scheduleBeat();
          // Deregister first, because new registrations may reuse the instance ids.
          this.#sendPending();
          this.#registerAway();
        },
        registered: (requestId, results, isUnannounced = false) => {
          events.alive();
          this.#registered(requestId, results, isUnannounced);
        },
        deregistered: (requestId) => {
          events.alive();
          this.#pending.answered(requestId);
        },
        beat: (isUnannounced = false) => {
          events.alive();
          this.#announcements.beatAnswered(isUnannounced);
        },
        notice: (notice) => {
          events.alive();
          this.#notice(notice);
        },
        drain: (retryAfterMs, told, moveTo) =>
          events.drained(retryAfterMs, "the server ends the session", told, moveTo),
        end: (end) => events.ended(end),
      },
    );
    return session;
  }

  #lost(): void {
    this.#session = undefined;
    this.#cancelBeat();
    this.#batches.clear();
    this.#announcements.sessionLost();
    for (const entry of this.#entries.values()) if (isInSession(entry)) this.#become(entry, "away");
    this.#pending.lost();
  }

  #scheduleBeat(): void {
    this.#cancelBeat();
    const everyMs = Math.max(MIN_BEAT_MS, this.#beatEveryMs);
    this.#cancelBeat = repeatTogether(this.#options.clock, everyMs, () => this.#beat());
  }

  #beat(): void {
    this.#announcements.beatSent();
    this.#session?.beat(++this.#beats);
  }

  #unannounce(entry: LocalRegistration): void {
    entry.isAnnounced = false;
    this.#announcements.forget(entry);
  }

  /** Registers all instances with the status `away`. Each attempt increments their generation. */
  #registerAway(): void {
    const session = this.#session;
    if (session === undefined || this.#isStopping) return;
    const away = [...this.#entries.values()].filter(({ status }) => status === "away");
    for (const entry of away) this.#become(entry, "sent");
    this.#send(session, away);
  }

  /** Retries superseded instances. The server accepts one as soon as the process that holds its id has left. */
  #registerSuperseded(): void {
    this.#cancelAsking = undefined;
    const superseded = [...this.#entries.values()].filter(({ status }) => status === "superseded");
    if (superseded.length === 0 || this.#isStopping) return;
    if (this.#session !== undefined) this.#send(this.#session, superseded);
    this.#askForIds();
  }

  #askForIds(): void {
    this.#cancelAsking ??= this.#options.clock.after(SUPERSEDED_RETRY_MS, () =>
      this.#registerSuperseded(),
    );
  }

  #send(session: AttachSession, entries: readonly LocalRegistration[]): void {
    for (let i = 0; i < entries.length; i += MAX_REGISTER_BATCH) {
      const batch = entries.slice(i, i + MAX_REGISTER_BATCH);
      const nowMs = this.#options.clock.nowMs();
      for (const entry of batch) {
        entry.generation++;
        if (entry.leaseToken.length === 0) entry.unansweredSinceMs ??= nowMs;
      }
      this.#batches.set(++this.#requests, batch);
      session.register(
        this.#requests,
        batch.map((entry) => toRegistrationRequest(entry, nowMs, this.#options.clock.wallMs())),
      );
    }
  }

  #registered(
    requestId: number,
    results: readonly RegistrationResult[],
    isUnannounced: boolean,
  ): void {
    const batch = this.#batches.get(requestId) ?? [];
    this.#batches.delete(requestId);
    if (results.every(({ kind }) => kind === "accepted")) this.#busyBackoff.reset();
    let busyMs: number | undefined;
    const busyRetryMs = () => (busyMs ??= Math.round(this.#busyBackoff.nextMs()));
    batch.forEach((entry, i) => {
      const result = results[i];
      if (result?.kind === "accepted") this.#accepted(entry, result, isUnannounced);
      else if (result?.kind === "refused") this.#refused(entry, result, busyRetryMs);
    });
  }

  #accepted(entry: LocalRegistration, result: Accepted, isUnannounced: boolean): void {
    // The server assigns a new id to a superseded process that registers again.
    entry.registrationId = result.registrationId as RegistrationId;
    const isWanted = this.#entries.get(entry.local.key) === entry && !this.#isStopping;
    if (entry.status === "superseded" && !isWanted) {
      // The instance was removed while its retry was in flight, so it has not been deregistered yet.
      void this.#deregister([leaseOfRegistration(entry)]);
      return;
    }
    if (isWanted) this.#replaced.delete(entry.local.key);
    entry.generation = Math.max(entry.generation, result.generation);
    entry.leaseToken = result.leaseToken;
    if (entry.health === "healthy") entry.detail = "";
    entry.reason = "";
    entry.unansweredSinceMs = undefined;
    this.#warn(entry, result);
    this.#announcements.registered(entry, isUnannounced);
    this.#become(entry, "registered");
    const fields = { instance: entry.local.key, generation: entry.generation };
    this.#options.log.info(fields, "registered the instance");
    // One heartbeat renews all leases, so the shortest lease sets the interval.
    if (result.renewIntervalMs >= this.#beatEveryMs) return;
    this.#beatEveryMs = result.renewIntervalMs;
    this.#scheduleBeat();
  }

  /** Logs only new warnings, because every new session registers the instance again and repeats the warnings. */
  #warn(entry: LocalRegistration, { warnings = [] }: Accepted): void {
    for (const { check, message } of warnings) {
      if (!entry.warnings.some((known) => known.check === check))
        this.#options.log.warn({ instance: entry.local.key, check }, message);
    }
    entry.warnings = warnings;
  }

  #refused(
    entry: LocalRegistration,
    { code, reason, message }: Refused,
    busyRetryMs: () => number,
  ): void {
    if (reason === "SUPERSEDED" || reason === "EVICTED") {
      this.#ended(entry, reason === "EVICTED" ? "evicted" : "superseded", message);
      return;
    }
    this.#announcements.forget(entry);
    const isWrong = PERMANENT_REJECTION_CODES.has(code);
    entry.detail = message;
    entry.reason = reason;
    this.#become(entry, isWrong ? "refused" : "away");
    const retryInMs = isWrong ? REFUSED_RETRY_MS : busyRetryMs();
    const fields = { instance: entry.local.key, reason, problem: message, retryInMs };
    this.#options.log.error(fields, "the control plane refused the instance");
    this.#retryIn(retryInMs, isWrong);
  }

  #retryIn(delayMs: number, isPatient: boolean): void {
    if (isPatient && this.#cancelRetry !== undefined) return;
    this.#cancelRetry?.();
    this.#cancelRetry = this.#options.clock.after(delayMs, () => {
      this.#cancelRetry = undefined;
      const refused = [...this.#entries.values()].filter(({ status }) => status === "refused");
      for (const entry of refused) this.#become(entry, "away");
      this.#registerAway();
    });
  }

  #notice({ lease, kind, detail }: AttachNotice): void {
    const { registrationId } = lease;
    const entry = [...this.#entries.values()].find((one) => one.registrationId === registrationId);
    if (entry === undefined) return;
    if (kind !== "reattach") {
      this.#ended(entry, kind, detail);
      return;
    }
    if (!isInSession(entry)) return;
    const fields = { instance: entry.local.key, detail };
    this.#options.log.info(fields, "the server asked for a new registration");
    this.#become(entry, "away");
    this.#registerAway();
  }

  #ended(entry: LocalRegistration, status: "superseded" | "evicted", detail: string): void {
    if (status === "superseded") this.#askForIds();
    if (entry.status === status) return;
    this.#unannounce(entry);
    entry.detail = detail;
    entry.reason = status === "superseded" ? "SUPERSEDED" : "EVICTED";
    this.#become(entry, status);
    const fields = { instance: entry.local.key, process: entry.registrationId, detail };
    this.#options.log.error(fields, REGISTRATION_END_MESSAGES[status]);
  }

  #become(entry: LocalRegistration, status: RegistrationStatus): void {
    entry.status = status;
    if (this.#entries.get(entry.local.key) === entry)
      this.#options.onChange?.(toRegistrationView(entry));
  }
}
