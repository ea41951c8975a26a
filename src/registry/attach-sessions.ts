import type { RemovalReason } from "../shared/core/endpoint.ts";
import { formatAddress, type Health } from "../shared/core/instance.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import type { MovableStream, StreamTurnover } from "../shared/streams/stream-turnover.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { AttachSink, DeregisterResult, SessionNoticeKind } from "./attach-sink.ts";
import type { PeerContact } from "./contact.ts";
import type { RegisterInput } from "./core/admission.ts";
import type { InstanceRecord, RecordLeases } from "./core/record.ts";
import type { LeaseKey } from "./core/registry.ts";
import type { RegistryObserver } from "./core/registry-listener.ts";
import type { JournaledRegistry } from "./journaled-registry.ts";
import { drainingError } from "./registry-errors.ts";

/** The limit on Attach sessions, far above one machine's agents. Each uses a file descriptor and about 30 KB. */
export const MAX_SESSIONS = 20_000;

/**
 * How long this replica keeps renewing the leases of a client that it has redirected, because a lease may be only 3 s.
 * This covers a 5 s attempt at an unreachable replica, and the next attempt.
 */
export const MOVE_GRACE_MS = 7_000;

const MOVE_RENEWAL_MS = 1_000;

/** The open Attach sessions by id. Notices about an instance go to the session that holds its lease. */
export class AttachSessions implements RegistryObserver {
  readonly #registry: JournaledRegistry;
  readonly #turnover: StreamTurnover;
  readonly #clock: Clock;
  readonly #contact: PeerContact;
  readonly #sessions = new Map<string, OpenAttachSession>();
  #opened = 0;
  #isDraining = false;

  constructor(
    registry: JournaledRegistry,
    turnover: StreamTurnover,
    clock: Clock,
    contact: PeerContact,
  ) {
    this.#contact = contact;
    this.#clock = clock;
    this.#registry = registry;
    this.#turnover = turnover;
    registry.observe(this);
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** @throws MeshError LIMIT_REACHED or DRAINING */
  open(clientId: string, sink: AttachSink): OpenAttachSession {
    if (this.#isDraining) throw drainingError();
    if (this.#sessions.size >= MAX_SESSIONS) {
      throw new MeshError(
        "LIMIT_REACHED",
        `this replica keeps ${MAX_SESSIONS} Attach sessions already; attach to another one`,
        {
          quota: { subject: "attach-sessions", description: `${MAX_SESSIONS} sessions a replica` },
          retryAfterMs: 2_000,
        },
      );
    }
    const id = `${this.#registry.replicaId}-${++this.#opened}-${clientId}`;
    const deps = { registry: this.#registry, clock: this.#clock, contact: this.#contact };
    const session: OpenAttachSession = new OpenAttachSession(id, deps, sink, () => {
      this.#sessions.delete(id);
      this.#turnover.closed(session.movable);
      if (session.isSentAway) this.#renewWhileMoving(session, MOVE_GRACE_MS);
    });
    this.#sessions.set(id, session);
    if (sink.isLocal !== true) this.#turnover.opened(session.movable, "attach", clientId);
    return session;
  }

  isOpen(sessionId: string): boolean {
    return this.#sessions.has(sessionId);
  }

  removed(record: InstanceRecord, reason: RemovalReason): void {
    if (reason === "expired") {
      const why = "the lease ran out; register again with the next generation";
      this.#notify(record, "reattach", why);
    } else if (reason === "deregistered") {
      const session = this.#sessions.get(record.group.sessionId);
      if (session?.isDeregistering === false)
        this.#notify(record, "evicted", "another client deregistered this instance");
    } else if (reason === "evicted") {
      this.#notify(record, "evicted", "an operator evicted this instance");
    } else if (reason === "superseded") {
      const { id, address, ports } = record.instance;
      const where = formatAddress(address, ports[0]?.port ?? 0);
      const why = `another process registered ${record.service.key}/${id}; this one was at ${where}`;
      this.#notify(record, "superseded", why);
    }
  }

  handedOver(record: InstanceRecord, formerGeneration: number, former: RecordLeases): void {
    // A higher generation means that the client moved to the new owner itself, and needs no notice.
    if (record.instance.generation > formerGeneration) return;
    const why = `replica ${record.group.ownerId} took it over; register again with the next generation`;
    this.#notify(record, "reattach", why, former);
  }

  drain(retryAfterMs: number): void {
    this.#isDraining = true;
    for (const { sink, movable } of this.#sessions.values()) {
      sink.drain(retryAfterMs, this.#turnover.destinationOf(movable));
    }
  }

  end(): void {
    for (const { sink } of this.#sessions.values()) sink.end();
  }

  #renewWhileMoving(session: OpenAttachSession, leftMs: number): void {
    if (this.#isDraining || !session.hasLeases) return;
    session.beat();
    if (leftMs <= 0) return;
    this.#clock.after(MOVE_RENEWAL_MS, () =>
      this.#renewWhileMoving(session, leftMs - MOVE_RENEWAL_MS),
    );
  }

  /** @param group the record's current or previous lease group */
  #notify(
    record: InstanceRecord,
    kind: SessionNoticeKind,
    detail: string,
    group = record.group,
  ): void {
    const session = this.#sessions.get(group.sessionId);
    session?.sink.notice(leaseOf(record), kind, detail);
  }
}

export function leaseOf({ service, instance }: InstanceRecord): LeaseKey {
  const { id: instanceId, registrationId } = instance;
  return { service: service.key, instanceId, registrationId };
}

interface SessionParts {
  readonly registry: JournaledRegistry;
  readonly clock: Clock;
  readonly contact: PeerContact;
}

/** One Attach session. Every call counts as a heartbeat from its client. */
export class OpenAttachSession {
  readonly id: string;
  readonly sink: AttachSink;
  readonly #registry: JournaledRegistry;
  readonly #parts: SessionParts;
  /** When the session last registered an instance or changed an instance's health. */
  #changedAtMs = Number.NEGATIVE_INFINITY;
  readonly #forget: () => void;
  readonly #groups = new Map<number, RecordLeases>();
  /** True while the session's own client is deregistering instances. */
  isDeregistering = false;
  /** True if the client was asked to move to another replica, and its stream was not closed by force. */
  isSentAway = false;
  readonly movable: MovableStream = {
    drain: (retryAfterMs, _reason, moveTo) => {
      this.isSentAway = true;
      this.sink.drain(retryAfterMs, moveTo);
    },
    end: () => {
      this.isSentAway = false;
      this.sink.end();
    },
  };

  constructor(id: string, parts: SessionParts, sink: AttachSink, forget: () => void) {
    this.id = id;
    this.sink = sink;
    this.#parts = parts;
    this.#registry = parts.registry;
    this.#forget = forget;
  }

  /** Whether the session's registrations have reached the other replicas. */
  get isShared(): boolean {
    return (
      this.#changedAtMs === Number.NEGATIVE_INFINITY ||
      this.#parts.contact.isShared(this.#changedAtMs)
    );
  }

  get hasLeases(): boolean {
    return [...this.#groups.values()].some(({ size }) => size > 0);
  }

  records(): InstanceRecord[] {
    return [...this.#groups.values()].flatMap((group) => group.members());
  }

  /** @throws MeshError for this registration only; the others of a batch continue. */
  register(input: RegisterInput): InstanceRecord {
    return this.#registry.register(input, this.#groupFor);
  }

  /** Publishes the changes. Called once after a batch. */
  flush(): void {
    this.#changedAtMs = this.#parts.clock.nowMs();
    this.beat();
    this.#registry.publish();
  }

  beat(): void {
    for (const group of this.#groups.values()) this.#registry.heard(group);
  }

  setHealth(lease: LeaseKey, health: Health): void {
    this.#registry.setHealth(lease, health);
  }

  deregister(leases: readonly LeaseKey[]): Promise<DeregisterResult[]> {
    this.beat();
    this.isDeregistering = true;
    const written = this.#registry.deregister(leases);
    this.isDeregistering = false;
    return written;
  }

  /** Removes the closed session. Its leases run until they expire, so the client can reattach at any replica. */
  closed(): void {
    this.#forget();
  }

  readonly #groupFor = (leaseMs: number): RecordLeases => {
    const known = this.#groups.get(leaseMs);
    // An emptied group has been removed from the timer wheel, so a new group is needed.
    if (known !== undefined && known.size > 0) return known;
    const group = this.#registry.newGroup(leaseMs, this.id);
    this.#groups.set(leaseMs, group);
    return group;
  };
}
