import type { Discovery } from "../discovery/discovery.ts";
import { restartAllLeases } from "../registry/core/expiry.ts";
import type { JournaledRegistry } from "../registry/journaled-registry.ts";
import type {
  LoadedState,
  PeerCopyStore,
  RegistryStore,
} from "../registry/store/registry-store.ts";
import { isLoopback } from "../shared/core/loopback.ts";
import { isPlausibleEpoch } from "../shared/core/origin.ts";
import type { Random } from "../shared/core/random.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { Log } from "../shared/log/log.ts";
import type { Bus } from "../shared/nats/bus.ts";
import type { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import type { LeaderElection } from "../shared/nats/leadership.ts";
import type { Prober, TcpProbeTarget } from "../shared/probe/prober.ts";
import type { StreamCounts } from "../shared/streams/core/stream-shares.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { repeatEvery } from "../shared/timing/repeat.ts";
import type { TrafficCodec } from "../telemetry/wire/traffic-codec.ts";
import { ClusterContact } from "./cluster-contact.ts";
import type { ClusterMembers, MemberEvents } from "./cluster-members.ts";
import { ClusterViews } from "./cluster-views.ts";
import type { FeatureGateInput } from "./core/feature-gate.ts";
import { MEMBERSHIP_TICK_MS } from "./core/membership.ts";
import type { Heartbeat } from "./core/messages.ts";
import type { MemberView } from "./core/tracked-replica.ts";
import { hasNoPeersToAwait, MissingReplicas } from "./missing-replicas.ts";
import { MixedReleases } from "./mixed-releases.ts";
import { MonotonicReads } from "./monotonic-reads.ts";
import { NewerEpochTracker } from "./newer-epoch.ts";
import { OrphanManager } from "./orphan-manager.ts";
import { type CallHandlers, OwnerCalls } from "./owner-calls.ts";
import { PeerInstanceBackup } from "./peer-copies.ts";
import { HEARTBEAT_MS, Replicator } from "./replicator.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** The time within which a heartbeat arrives from every running replica. */
const HEARD_WITHIN_MS = 2 * HEARTBEAT_MS;

/** How long startup waits for the bus. After that, the replica serves its own data but does not settle. */
export const WAIT_FOR_BUS_MS = 10_000;

/** How long startup waits for peers. All replicas may be cut off, and an incomplete list is better than none. */
const WAIT_FOR_PEERS_MS = 30_000;

/** How long to listen for another process with this replica's id: three heartbeats. */
const TWIN_HEARD_WITHIN_MS = 3 * HEARTBEAT_MS;

export interface ClusterOptions {
  readonly bus: Bus;
  readonly codec: ReplicationCodec;
  readonly subjects: ClusterSubjects;
  /** The codec for agents' traffic statistics. Without it, replicas do not share the statistics. */
  readonly trafficCodec?: TrafficCodec;
  /** Where agents and clients reach this replica, `host:port`; `""` when no address is configured. It can change, so do not copy it. */
  readonly address: string;
  readonly random: Random;
  /** Probes a dead replica's instances. Without a prober, they stay until their clients reconnect. */
  readonly prober?: Prober<TcpProbeTarget>;
  /** Omitted if the cluster elects no leader. */
  readonly leadership?: LeaderElection;
  /** Startup does not wait for revoked replicas. */
  readonly isRevoked?: ((replicaId: string) => boolean) | undefined;
}

export interface ClusterContext {
  readonly members: ClusterMembers;
  readonly registry: JournaledRegistry;
  /** Notified when this replica is partitioned, and when it has caught up again. */
  readonly discovery: Discovery;
  readonly softwareVersion: string;
  readonly clock: Clock;
  /** The clock against which other replicas' timestamps are checked. */
  readonly clusterClock: Clock;
  readonly log: Log;
  readonly epoch: number;
  readonly store: Pick<RegistryStore, "peerCopies">;
  /** Whether this replica has the resources that a client has seen. */
  readonly hasResources: (seen: OriginPosition) => boolean;
  readonly isLowOnMemory: () => boolean;
  /** The state that the previous run saved. */
  readonly loaded: Pick<LoadedState, "header" | "peerCopies" | "journal">;
}

export interface ClusterCallbacks extends CallHandlers {
  /** Called each second with whether all clients should move to another replica because this replica is cut off. */
  sendAway(isCutOff: boolean): void;
  /** Counts the client streams that could move to other replicas. */
  streams(): StreamCounts;
  /** Called each second to rebalance clients across the replicas. */
  balance(): void;
  /** Called when a newer process has this replica's id. This process must stop. */
  fenced(reason: string): void;
}

/** This replica's participation in the cluster: membership, replication and calls to peers. */
export class Cluster {
  readonly replicator: Replicator;
  readonly members: ClusterMembers;
  /** Calls to other replicas, about the leases and agents that only they manage. */
  readonly calls: OwnerCalls;
  readonly releases: MixedReleases;
  readonly contact: ClusterContact;
  readonly missing: MissingReplicas;
  readonly view: ClusterViews;
  readonly #options: ClusterOptions;
  readonly #context: Omit<ClusterContext, "loaded">;
  readonly #caughtUp: MonotonicReads;
  readonly #orphans: OrphanManager | undefined;
  readonly copies: PeerInstanceBackup | undefined;
  readonly #formerPeers: readonly ReplicaAddress[] | undefined;
  readonly #newerEpoch = new NewerEpochTracker(TWIN_HEARD_WITHIN_MS);
  readonly #ends: (() => void)[] = [];
  #duties: ClusterCallbacks | undefined;
  #startedAtMs = 0;
  #isLeaving = false;

  /** Must be constructed before anything is registered or restored, or those changes are never replicated. */
  constructor(options: ClusterOptions, { loaded, ...context }: ClusterContext) {
    this.#options = options;
    this.#context = context;
    const { members, registry, discovery, clock, clusterClock, log, softwareVersion } = context;
    const self = { replicaId: registry.replicaId, epoch: context.epoch };
    this.members = members;
    const isAwaited = (one: ReplicaAddress) => options.isRevoked?.(one.replicaId) !== true;
    this.#formerPeers = loaded.header?.peers?.filter(isAwaited);
    discovery.awaitsPeers = true;
    discovery.awaitsContact = true;
    this.releases = new MixedReleases(() => this.#gateFacts(), clock, log);
    const flags = () => ({
      isLeaving: this.#isLeaving,
      isIsolated: members.membership.isIsolated,
      isSettled: discovery.isSettled,
    });
    this.replicator = new Replicator({
      ...options,
      get address() {
        return options.address;
      },
      softwareVersion,
      clock,
      clusterClock,
      log,
      flags: () => (context.isLowOnMemory() ? { ...flags(), isLowOnMemory: true } : flags()),
      origin: self,
      streams: () => this.#duties?.streams(),
      registry: registry.records,
      publish: () => registry.publish(),
      heard: (message) => {
        if (message.type === "heartbeat") this.#heard(message);
        else members.left(message);
      },
      heardStray: (stray) => this.releases.heardStray(stray),
    });
    const hasReachableRecords = () => this.hasReachableRecords;
    this.missing = new MissingReplicas({
      clock,
      members,
      selfId: self.replicaId,
      formerPeers: this.#formerPeers ?? [],
      get address() {
        return options.address;
      },
      prober: options.prober,
      isRevoked: options.isRevoked,
      isOneMachine: () => this.#isOneMachine(),
    });
    const { missing, replicator } = this;
    const heard = { members, missing, hasWitness: options.leadership !== undefined };
    this.contact = new ClusterContact({
      ...heard,
      clock,
      own: replicator.own,
      hasReachableRecords,
    });
    this.#orphans = options.prober && this.#orphanManager(options.prober);
    this.view = new ClusterViews({
      ...options,
      get address() {
        return options.address;
      },
      softwareVersion,
      flags,
      replicator: this.replicator,
      releases: this.releases,
      name: options.subjects.cluster,
      members: () => missing.shown(),
      hasReachableRecords,
      identity: () => members.membership.identity(clock.nowMs()),
      orphans: () => this.#orphans?.counts,
      ownedCount: (replicaId) => registry.records.ownedCount(replicaId),
    });
    this.#caughtUp = new MonotonicReads({
      clock,
      selfId: self.replicaId,
      replicator: this.replicator,
      isToldOfAll: () => this.hasReachableRecords && members.hearsAny,
      hasResources: context.hasResources,
    });
    this.calls = new OwnerCalls({
      ...options,
      log,
      origin: self,
      members: () => this.list(),
      unmet: () => missing.list().filter((one) => one.isUnmet && one.mayServe),
      hasReachableRecords,
    });
    registry.observe(this.replicator);
    this.copies = context.store.peerCopies && this.#peerCopies(context.store.peerCopies, loaded);
  }

  start(duties: ClusterCallbacks): void {
    const { bus } = this.#options;
    const { clock, clusterClock, registry } = this.#context;
    this.#duties = duties;
    this.#startedAtMs = clock.nowMs();
    this.members.listen(this.#memberEvents(duties));
    this.#askWitness();
    this.members.busChanged(bus.state.isConnected);
    this.#tellCompleteness();
    this.#ends.push(
      this.calls.serve(duties),
      bus.onState(({ kind }) => {
        if (kind === "problem") return;
        this.members.busChanged(kind === "connected");
        this.#tellCompleteness();
      }),
    );
    this.replicator.start();
    this.#orphans?.start();
    this.#ends.push(
      () => this.#orphans?.stop(),
      () => this.missing.stop(),
      repeatEvery(clock, MEMBERSHIP_TICK_MS, () => {
        this.#askWitness();
        this.members.tick();
        this.missing.probe();
        this.contact.tick();
        duties.sendAway(this.contact.sendsClientsAway);
        this.#tellCompleteness();
        this.#raiseEpoch();
        if (this.members.hearsAny) registry.records.hlc.rewind(clusterClock.wallMs());
        this.releases.review();
        duties.balance();
      }),
    );
  }

  /** Announces that this replica is about to stop, so that peers stop directing clients to it. */
  leave(): void {
    this.#isLeaving = true;
  }

  /** @param isGoodbye true if the clients have moved, so that peers need not wait for this replica */
  stop(isGoodbye: boolean): void {
    if (isGoodbye) this.replicator.leave();
    for (const end of this.#ends) end();
    this.replicator.stop();
  }

  /** True when all replicas have had time to send a heartbeat, and no record of a reachable replica is missing. */
  get hasReachableRecords(): boolean {
    const { isConnected, sinceMs } = this.#options.bus.state;
    const nowMs = this.#context.clock.nowMs();
    if (!isConnected) return nowMs - this.#startedAtMs >= WAIT_FOR_BUS_MS;
    return nowMs - sinceMs >= HEARD_WITHIN_MS && this.replicator.hasAllKnownChanges;
  }

  /**
   * Whether an unknown instance may be treated as nonexistent. If incompatible replicas are present, a settled peer is
   * required. Without one, the incompatible replicas may be the real cluster, with instances that are unknown here.
   */
  get maySettle(): boolean {
    if (!this.hasReachableRecords || this.contact.isCutOff || this.copies?.isPending) return false;
    return this.releases.strays.length === 0 || this.#hasAllOfSettledPeer();
  }

  /** Whether the cluster clock includes a peer's clock, or there are no peers. */
  get hasClockWitness(): boolean {
    return this.members.hearsAny || this.contact.hearsAll;
  }

  #askWitness(): void {
    const { leadership } = this.#options;
    const { membership } = this.members;
    membership.unmetCount = this.missing.list().filter((one) => one.isUnmet && one.mayServe).length;
    const leader = leadership?.leader ?? "";
    const isHere =
      leader === this.#context.registry.replicaId || membership.stateOf(leader) === "alive";
    if (leadership?.lacksQuorum === true) membership.witness = "elsewhere";
    else if (leader === "") membership.witness = "unknown";
    else membership.witness = isHere ? "here" : "elsewhere";
  }

  #gateFacts(): FeatureGateInput {
    const { isConnected, sinceMs } = this.#options.bus.state;
    const hasListened = isConnected && this.#context.clock.nowMs() - sinceMs >= HEARD_WITHIN_MS;
    const isListComplete = hasListened && !this.members.membership.isIsolated;
    return { members: this.list(), isListComplete };
  }

  /** Tells discovery whether this replica's data is complete. After a partition, the missed changes must arrive first. */
  #tellCompleteness(): void {
    const { discovery, clock } = this.#context;
    this.#restoreCopies();
    if (discovery.awaitsPeers && clock.nowMs() - this.#startedAtMs >= WAIT_FOR_PEERS_MS)
      discovery.stopAwaitingPeers();
    if (this.contact.isCutOff) discovery.setCutOff(true);
    else if (this.hasReachableRecords) {
      discovery.setCutOff(false);
      const hasMet =
        this.members.hearsAny || hasNoPeersToAwait(this.#formerPeers, this.#options.leadership);
      if (discovery.awaitsPeers && hasMet) discovery.stopAwaitingPeers();
      if (!discovery.isRestored && this.#hasAllOfSettledPeer()) discovery.restored();
    }
    // A replica that settled alone must first receive the records of the peer that it has now reached.
    const mayProceed = !discovery.isSettled || this.hasReachableRecords;
    if (discovery.awaitsContact && !this.contact.mayBeApart && mayProceed)
      discovery.stopAwaitingContact();
  }

  #restoreCopies(): void {
    if (this.copies?.isPending !== true || !this.hasReachableRecords) return;
    const heard = this.list().filter(({ state }) => state === "alive");
    this.copies.restore(heard, this.contact.isCutOff);
  }

  #hasAllOfSettledPeer(): boolean {
    return this.list().some(({ origin, state, flags }) => {
      const peer = this.replicator.peers.get(origin.replicaId);
      const hasAll = peer?.isFullyReceived === true && peer.received.epoch === origin.epoch;
      return hasAll && state === "alive" && flags.isSettled && !flags.isIsolated;
    });
  }

  /** Returns the client addresses of all replicas that have one, starting with this replica's. */
  addresses(): ReplicaAddress[] {
    const { address } = this.#options;
    const others = this.members.addresses();
    if (address === "") return others;
    return [{ replicaId: this.#context.registry.replicaId, address }, ...others];
  }

  positions(): OriginPosition[] {
    return this.replicator.positions();
  }

  whenCaughtUp(seen: readonly OriginPosition[], timeoutMs: number): Promise<boolean> {
    return this.#caughtUp.wait(seen, timeoutMs);
  }

  list(): MemberView[] {
    return this.members.list();
  }

  #memberEvents(duties: ClusterCallbacks): MemberEvents {
    return {
      fenced: (reason) => duties.fenced(reason),
      stale: () => this.replicator.reload(),
      renewed: () => {
        this.contact.paused();
        restartAllLeases(this.#context.registry.records, this.#context.clock.nowMs());
      },
    };
  }

  #heard(heartbeat: Heartbeat): void {
    this.members.heard(heartbeat);
    const { registry, clock } = this.#context;
    const own = this.replicator.own.log.origin.epoch;
    const wallMs = this.#context.clusterClock.wallMs();
    for (const position of heartbeat.received) {
      if (!isPlausibleEpoch(position.heardEpoch, wallMs)) continue;
      if (position.replicaId === registry.replicaId)
        this.#newerEpoch.heardOf(position.heardEpoch, own, clock.nowMs());
      else this.replicator.learn(position, heartbeat.origin.replicaId);
    }
  }

  #raiseEpoch(): void {
    const { clock, log } = this.#context;
    const nowMs = clock.nowMs();
    const epoch = this.#newerEpoch.epochAbove(nowMs);
    if (epoch === undefined || this.members.membership.identity(nowMs) !== "sole") return;
    log.warn({ epoch }, "peers know a later run of this replica: was its clock set back?");
    this.members.membership.setOwnEpoch(epoch);
    this.replicator.raise(epoch);
  }

  #peerCopies(store: PeerCopyStore, loaded: ClusterContext["loaded"]): PeerInstanceBackup {
    const { registry, clusterClock: clock, log } = this.#context;
    const parts = { store, registry, clock, log, replicator: this.replicator };
    return new PeerInstanceBackup({ ...parts, codec: this.#options.codec }, loaded);
  }

  #orphanManager(prober: Prober<TcpProbeTarget>): OrphanManager {
    const { registry, clock, log, discovery } = this.#context;
    const { membership } = this.members;
    return new OrphanManager({
      clock,
      log,
      prober,
      random: this.#options.random,
      registry: registry.records,
      isAdopter: (key, formerId) => membership.isAdopter(key, formerId),
      stateOf: (replicaId) => membership.stateOf(replicaId),
      hasNoClients: (replicaId) => this.missing.isDown(replicaId) || this.contact.hearsEveryone,
      mayJudge: () =>
        discovery.isSettled && !membership.isIsolated && this.replicator.hasAllKnownChanges,
      isOneMachine: () => this.#isOneMachine(),
      publish: () => registry.publish(),
    });
  }

  /** Whether all replicas use loopback addresses, so that instances on loopback addresses can be probed. */
  #isOneMachine(): boolean {
    const addresses = [this.#options.address, ...this.list().map(({ address }) => address)];
    return addresses.every((address) => address !== "" && isLoopback(address));
  }
}
