import type { ProcessState } from "../registry/core/instance-state.ts";
import type { InstanceRecord } from "../registry/core/record.ts";
import type { Registry } from "../registry/core/registry.ts";
import { REPLICA_CAPABILITIES } from "../shared/core/capabilities.ts";
import { CONSUL_NATIVE_PREFIX } from "../shared/core/consul-metadata.ts";
import type { RemovalReason } from "../shared/core/endpoint.ts";
import type { InstanceId, ServiceKey } from "../shared/core/names.ts";
import { isPlausibleEpoch, type ReplicaRun } from "../shared/core/origin.ts";
import type { Random } from "../shared/core/random.ts";
import { RepeatedLogFilter } from "../shared/core/repeated-messages.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { Log } from "../shared/log/log.ts";
import type { Bus, BusMessage } from "../shared/nats/bus.ts";
import type { ClusterSubjects, SubjectKind } from "../shared/nats/core/subjects.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { repeatEvery } from "../shared/timing/repeat.ts";
import { DEFAULT_BATCH_LIMITS } from "./core/change-log.ts";
import { differencesFrom, missingFrom } from "./core/differences.ts";
import { MESSAGE_OVERHEAD_BYTES } from "./core/entry-size.ts";
import type { IncompatibleReplica } from "./core/incompatible-replicas.ts";
import type {
  ChangeBatch,
  Heartbeat,
  MemberFlags,
  PullRequest,
  ReceivedPosition,
  ReplicaControlMessage,
  ReplicationMessage,
} from "./core/messages.ts";
import { DEFAULT_CHUNK_BYTES, PullServer, type PullSource } from "./core/pull-server.ts";
import { PullSlots } from "./core/pull-slots.ts";
import { RecentChanges } from "./core/recent-changes.ts";
import { IncomingStateMerger } from "./incoming-states.ts";
import { LongAbsenceRecovery } from "./long-absence.ts";
import { OwnChangePublisher } from "./own-changes.ts";
import { PeerSyncState } from "./peer.ts";
import { PeerPulls } from "./peer-pulls.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** The heartbeat interval, which bounds the age of peers' knowledge of this replica while the bus works. */
export const HEARTBEAT_MS = 1_000;

/** The limit on tracked peers, equal to the membership limit. Further replica ids are treated as noise. */
const MAX_PEERS = 1_000;

const EARLIER_EPOCH =
  "a higher epoch of its sender is known. If the sender's clock was set back, the sender raises its epoch within seconds";

export interface ReplicatorOptions {
  readonly bus: Bus;
  readonly codec: ReplicationCodec;
  readonly subjects: ClusterSubjects;
  readonly clock: Clock;
  /** A clock with the cluster's agreed wall time, for checking other replicas' timestamps. */
  readonly clusterClock: Clock;
  readonly log: Log;
  readonly random: Random;
  readonly origin: ReplicaRun;
  /** Where agents and clients reach this replica; `""` when no address is configured. */
  readonly address: string;
  readonly softwareVersion: string;
  readonly registry: Registry;
  /** Sends applied changes to agents. */
  readonly publish: () => void;
  readonly flags: () => MemberFlags;
  /** Returns the stream counts to report in heartbeats. By default, none are reported. */
  readonly streams?: () => Heartbeat["streams"];
  /** Called before each heartbeat or leave message is processed, including those with this replica's id. */
  readonly heard: (message: Heartbeat | ReplicaControlMessage) => void;
  /** Called for each heartbeat of an incompatible replica. */
  readonly heardStray: (stray: IncompatibleReplica) => void;
}

/**
 * Keeps the registries of all replicas in sync. Each replica sends numbered changes and merges the changes that it
 * receives. Lost changes are pulled, and all records are compared periodically.
 */
export class Replicator {
  readonly own: OwnChangePublisher;
  readonly peers = new Map<string, PeerSyncState>();
  /** The number of messages that could not be decoded or were invalid. */
  garbageCount = 0;
  readonly #options: ReplicatorOptions;
  readonly #server: PullServer;
  readonly #warnings = new RepeatedLogFilter();
  readonly #slots = new PullSlots();
  readonly #recent = new RecentChanges();
  readonly #absence: LongAbsenceRecovery;
  readonly #ends: (() => void)[] = [];
  #wakesAtMs = Number.POSITIVE_INFINITY;
  #cancelWake: () => void = () => undefined;
  readonly incoming: IncomingStateMerger;
  readonly #pulls: PeerPulls;

  constructor(options: ReplicatorOptions) {
    this.#options = options;
    const { origin, clock, registry } = options;
    this.own = new OwnChangePublisher(origin, clock, registry, (batch) => {
      this.#recent.applied({ ...batch.origin, sequence: batch.seq }, batch.entries);
      this.#send("delta", batch);
    });
    this.#absence = new LongAbsenceRecovery(registry);
    this.incoming = new IncomingStateMerger(
      registry,
      options.clusterClock,
      (replicaId) => this.peers.get(replicaId)?.isHeard(clock.nowMs()) === true,
      ({ service, id }) => this.written(service, id),
    );
    this.#pulls = new PeerPulls({
      ...options,
      selfId: origin.replicaId,
      absence: this.#absence,
      incoming: this.incoming,
      peerOf: (replicaId) => this.#peer(replicaId),
      recent: this.#recent,
      peers: this.peers,
      positions: () => this.positions(),
      maxBytes: () => this.#server.limits.maxBytes,
      apply: (batches) => this.#apply(batches),
    });
    const own = this.own;
    this.#server = new PullServer({
      get origin() {
        return own.log.origin;
      },
      select: (request) => this.#select(request),
      known: () => this.#listedPositions(),
    });
  }

  start(): void {
    const { bus, subjects, origin, clock } = this.#options;
    const hear = (pattern: string, take: (message: BusMessage) => void) => {
      const subscription = bus.subscribe(pattern, take);
      this.#ends.push(() => subscription.close());
    };
    for (const kind of ["delta", "hb", "ctl"] as const)
      hear(subjects.all(kind), (message) => this.#hear(message));
    hear(subjects.of("pull", origin.replicaId), (message) => this.#answer(message));
    this.#ends.push(bus.onState(({ kind }) => kind === "connected" && this.#connected()));
    if (bus.state.isConnected) this.#connected();
    const second = () => {
      this.#beat();
      this.#review();
    };
    this.#ends.push(repeatEvery(clock, HEARTBEAT_MS, second), () => this.#cancelWake());
  }

  /** Announces a clean shutdown, so that other replicas do not wait for this replica. */
  leave(): void {
    this.#send("ctl", { type: "control", origin: this.own.log.origin, kind: "leave" });
  }

  stop(): void {
    for (const end of this.#ends) end();
    for (const { catchUp } of this.peers.values()) catchUp.cancel();
    this.own.stop();
  }

  written(service: ServiceKey, id: InstanceId): void {
    this.own.written(service, id);
  }

  removed({ instance }: InstanceRecord, reason: RemovalReason, process: ProcessState): void {
    const isFinal = reason === "deregistered" || reason === "evicted";
    if (isFinal && instance.native?.startsWith(CONSUL_NATIVE_PREFIX))
      this.incoming.forgotten.keepEnd(process);
  }

  publish(): void {
    this.own.publish();
  }

  /** Returns this replica's version vector, including its own pending changes. */
  positions(): OriginPosition[] {
    this.own.flush();
    const { origin, seq } = this.own.log;
    const loaded = [...this.peers.values()].filter(({ received }) => received.isLoaded);
    return [{ ...origin, sequence: seq }, ...loaded.map(({ received }) => received.position)];
  }

  /** Returns the log positions that this replica's instance list covers. */
  #listedPositions(): OriginPosition[] {
    const positions = this.positions();
    return this.#absence.isOpen ? positions.slice(0, 1) : positions;
  }

  /** True when no change from a reachable replica is known to be missing. */
  get hasAllKnownChanges(): boolean {
    const nowMs = this.#options.clock.nowMs();
    if (this.#absence.isOpen) return false;
    return [...this.peers.values()].every((peer) => peer.isFullyReceived || !peer.isAwaited(nowMs));
  }

  /**
   * Handles a third replica's log position, as reported by the peer `from`. Pulls missing changes from the third
   * replica if it is reachable, or else from `from`.
   */
  learn({ replicaId, epoch, seq }: ReceivedPosition, from: string): void {
    const peer = this.#peer(replicaId);
    const nowMs = this.#options.clock.nowMs();
    if (peer?.received.recordReportedPosition(epoch, seq) !== true || peer.isFullyReceived) return;
    if (peer.isHeard(nowMs) && !peer.catchUp.isFailing) peer.want("changes", nowMs);
    else this.peers.get(from)?.compare(nowMs);
  }

  /** Switches to a higher epoch, because peers ignore the current one. */
  raise(epoch: number): void {
    this.own.restart(epoch);
    this.#options.registry.raise(epoch);
    this.#beat();
  }

  /** Reloads all records after an absence so long that peers may have dropped their tombstones. */
  reload(): void {
    const nowMs = this.#options.clock.nowMs();
    this.#absence.begin(nowMs);
    for (const peer of this.peers.values()) peer.want("differences", nowMs);
  }

  #hear({ subject, payload }: BusMessage): void {
    const message = this.#options.codec.decode(payload);
    if (message === undefined || message.type.startsWith("pull")) {
      this.garbageCount++;
      const stray = this.#options.codec.strayOf(payload);
      if (stray !== undefined) this.#options.heardStray(stray);
      else if (payload.length > 0) this.#discarded(subject, "it cannot be decoded");
      return;
    }
    if (!isPlausibleEpoch(message.origin.epoch, this.#options.clusterClock.wallMs())) {
      this.garbageCount++;
      this.#discarded(subject, "its epoch is out of range");
      return;
    }
    if (message.type === "heartbeat" || message.type === "control") this.#options.heard(message);
    if (message.type === "heartbeat" || message.type === "changes") this.#take(message, subject);
  }

  /** Logs each reason at most once a minute, because any NATS client can cause these warnings. */
  #discarded(subject: string, reason: string): void {
    const { log, clock } = this.#options;
    if (this.#warnings.isDue(reason, clock.nowMs()))
      log.warn({ subject }, `a replication message was discarded: ${reason}`);
  }

  #take(message: ChangeBatch | Heartbeat, subject: string): void {
    const { replicaId, epoch } = message.origin;
    // Ignore messages with this replica's id. `ClusterMembers` detects another process that uses the id.
    if (replicaId === this.#options.origin.replicaId) return;
    const peer = this.#peer(replicaId);
    const nowMs = this.#options.clock.nowMs();
    if (peer === undefined) this.#discarded(subject, `${MAX_PEERS} replica ids are already known`);
    else if (!peer.spoke(epoch, message.seq, nowMs)) this.#discarded(subject, EARLIER_EPOCH);
    else if (message.type === "heartbeat") peer.beat(message, nowMs);
    else this.#apply(peer.batch(message, nowMs));
  }

  /** Merges another replica's changes. If an entry is outdated, the newer state is sent to all replicas. */
  #apply(batches: readonly ChangeBatch[]): void {
    if (batches.length === 0) return;
    for (const { entries, origin, seq } of batches) {
      const position = { ...origin, sequence: seq };
      this.#recent.applied(position, entries);
      this.#absence.changed(position, entries);
      for (const entry of entries) {
        const { isOutdated } = this.incoming.merge(entry, origin.replicaId);
        if (isOutdated && !this.#absence.isOpen) this.own.written(entry.service, entry.id);
      }
    }
    this.#options.publish();
  }

  /** Advances comparisons and recovery. Called each second. */
  #review(): void {
    this.#server.forgetIdle(this.#options.clock.nowMs());
    for (const peer of this.peers.values()) peer.review(this.#options.clock.nowMs());
    const { clusterClock, publish } = this.#options;
    const time = { nowMs: clusterClock.nowMs(), wallMs: clusterClock.wallMs() };
    const heard = this.#heard().map(({ received }) => received.replicaId);
    for (const id of heard)
      if (this.peers.get(id)?.isFullyReceived) this.incoming.forgotten.synced(id, time.nowMs);
    this.#absence.end(heard, time);
    publish();
  }

  #heard(): PeerSyncState[] {
    const nowMs = this.#options.clock.nowMs();
    return [...this.peers.values()].filter((peer) => peer.isHeard(nowMs));
  }

  #wake(dueMs: number): void {
    if (dueMs >= this.#wakesAtMs) return;
    this.#cancelWake();
    this.#wakesAtMs = dueMs;
    const { clock } = this.#options;
    // Wait at least 1 ms, because a delay that rounds to zero would loop forever.
    this.#cancelWake = clock.after(Math.max(1, Math.ceil(dueMs - clock.nowMs())), () => {
      this.#wakesAtMs = Number.POSITIVE_INFINITY;
      for (const peer of this.#heard()) this.#pulls.send(peer);
    });
  }

  #answer(message: BusMessage): void {
    const { codec, clock } = this.#options;
    const request = codec.decode(message.payload);
    if (request?.type !== "pull-request") {
      this.garbageCount++;
      if (message.payload.length > 0) this.#discarded(message.subject, "it cannot be decoded");
      return;
    }
    message.reply(codec.encode(this.#server.answer(request, clock.nowMs())));
  }

  #select({ want, requester }: PullRequest): ReturnType<PullSource["select"]> {
    const { registry, origin, clock } = this.#options;
    if (want.kind === "changes") {
      const entries = this.own.log.since(want.afterSeq);
      return entries && { entries };
    }
    const found =
      want.kind === "differences"
        ? differencesFrom(registry, want, this.#recent)
        : { entries: missingFrom(registry, want), isDifferent: false };
    if (found.isDifferent) this.peers.get(requester)?.compare(clock.nowMs());
    if (!this.#absence.isOpen) return found;
    const entries = found.entries.filter(({ state: [newest] }) => {
      return (
        newest?.attachment === undefined || newest.attachment.owner.replicaId === origin.replicaId
      );
    });
    return { ...found, entries };
  }

  #peer(replicaId: string): PeerSyncState | undefined {
    const known = this.peers.get(replicaId);
    const { clock, random, origin } = this.#options;
    const isFull = this.peers.size >= MAX_PEERS;
    if (known !== undefined || isFull || replicaId === origin.replicaId) return known;
    const wake = (dueMs: number): void => this.#wake(dueMs);
    const peer = new PeerSyncState(
      replicaId,
      clock.nowMs(),
      random,
      this.#slots,
      wake,
      origin.epoch,
    );
    this.peers.set(replicaId, peer);
    return peer;
  }

  /** Handles a (re)connection: adapts to the server's message size limit. The peers' next heartbeats reveal the lost changes. */
  #connected(): void {
    const { maxPayloadBytes } = this.#options.bus.state;
    const room =
      maxPayloadBytes > 0 ? maxPayloadBytes - MESSAGE_OVERHEAD_BYTES : Number.POSITIVE_INFINITY;
    const maxBytes = Math.min(DEFAULT_BATCH_LIMITS.maxBytes, room);
    this.own.log.limits = { ...DEFAULT_BATCH_LIMITS, maxBytes };
    this.#server.limits = {
      maxEntries: Number.POSITIVE_INFINITY,
      maxBytes: Math.min(DEFAULT_CHUNK_BYTES, room),
    };
    const nowMs = this.#options.clock.nowMs();
    for (const peer of this.peers.values()) peer.reconnected(nowMs);
    this.#beat();
  }

  #beat(): void {
    const { address, softwareVersion, clock, flags } = this.#options;
    const { origin, seq } = this.own.log;
    const wallMs = clock.wallMs();
    const received = this.#received();
    this.#send("hb", {
      type: "heartbeat",
      origin,
      seq,
      wallMs,
      received,
      address,
      softwareVersion,
      capabilities: REPLICA_CAPABILITIES,
      flags: flags(),
      sentMs: clock.nowMs(),
      streams: this.#options.streams?.(),
    });
  }

  #received(): ReceivedPosition[] {
    const nowMs = this.#options.clock.nowMs();
    return Array.from(this.peers.values(), (peer) => {
      const { received, heardAtMs } = peer;
      const { replicaId, epoch, sequence } = received.position;
      const seq = received.isLoaded ? sequence : 0;
      const times = { silentMs: nowMs - heardAtMs, echoMs: peer.echoMs(nowMs) };
      return { replicaId, epoch, seq, heardEpoch: epoch, ...times };
    });
  }

  #send(kind: SubjectKind, message: ReplicationMessage): void {
    const { bus, codec, subjects, origin } = this.#options;
    bus.publish(subjects.of(kind, origin.replicaId), codec.encode(message));
  }
}
