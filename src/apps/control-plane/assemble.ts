import type { ServerHostState } from "../../api/server-host.ts";
import { isExternal } from "../../discovery/core/external-view.ts";
import { ReplicaKnowledge } from "../../discovery/core/replica-knowledge.ts";
import { epochOfRun } from "../../discovery/core/run-epoch.ts";
import { DEFAULT_SETTLE_AFTER_MS } from "../../discovery/core/settling.ts";
import type { WatchUpdate } from "../../discovery/core/update.ts";
import { Discovery } from "../../discovery/discovery.ts";
import { partitionRepublisher } from "../../discovery/partition-versions.ts";
import type { UpdateEncoder } from "../../discovery/update-encoder.ts";
import type { WaitForCatchUp } from "../../discovery/watch/deferred-subscriptions.ts";
import { WatchSessions } from "../../discovery/watch/watch-sessions.ts";
import { ClusterWait } from "../../drains/cluster-wait.ts";
import { DeliveryWaiter } from "../../drains/delivery-waits.ts";
import { DrainWaiter } from "../../drains/drain-waits.ts";
import { type ReaderSettings, ServedLists } from "../../drains/served-lists.ts";
import { AttachSessions } from "../../registry/attach-sessions.ts";
import { type PeerContact, STANDALONE_CONTACT } from "../../registry/contact.ts";
import type { PeerReachability } from "../../registry/core/registry-options.ts";
import { JournaledRegistry } from "../../registry/journaled-registry.ts";
import { MemoryAdmission } from "../../registry/memory-admission.ts";
import { Renewals } from "../../registry/renewals.ts";
import type { LoadedState, RegistryStore } from "../../registry/store/registry-store.ts";
import { Cluster, type ClusterOptions } from "../../replication/cluster.ts";
import { clusterClock } from "../../replication/cluster-clock.ts";
import { ClusterMembers } from "../../replication/cluster-members.ts";
import { NO_PEERS } from "../../replication/peers.ts";
import type { ReplicaCapability } from "../../shared/core/capabilities.ts";
import { newFastRandom } from "../../shared/core/fast-random.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { ClusterTrust } from "../../shared/core/trust.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { ReplicaAddress } from "../../shared/grpc/client/destination.ts";
import type { Authorizer } from "../../shared/listener/authorizer.ts";
import {
  DropCounter,
  REPLICA_DROPS,
  type ReplicaDropCounter,
} from "../../shared/log/drop-counter.ts";
import type { Log } from "../../shared/log/log.ts";
import type { NameResolver } from "../../shared/network/name-resolver.ts";
import { StreamTurnover } from "../../shared/streams/stream-turnover.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { ServiceTraffic } from "../../telemetry/core/traffic-report.ts";
import type { StateFilesCopy } from "./backup/backup-service.ts";
import { MeshEvents } from "./events/mesh-events.ts";
import { assembleFeatures, RESOURCE_KINDS } from "./features.ts";
import { LimitDivider } from "./limits/limit-divider.ts";
import { MirrorRecords } from "./mirrors/mirror-records.ts";
import { followPolicyOverrides } from "./policies/policy-overrides.ts";
import { RegistryReplica } from "./registry-replica.ts";
import { ResourceDelivery } from "./resources/delivery.ts";
import type { ResourceKind } from "./resources/kind.ts";
import type { ResourceStore } from "./resources/resource-store.ts";
import { Resources } from "./resources/resources.ts";
import { StoreHealth } from "./resources/store-health.ts";
import { hasSeenPosition, storePositions } from "./resources/store-position.ts";
import { followRights } from "./rights/follow-rights.ts";
import { transportRulesOf } from "./service-access/transport-rules.ts";
import { StatusReports } from "./status/status-reports.ts";
import { MeshTraffic, type TrafficPeers } from "./traffic/traffic.ts";

export interface ControlPlaneOptions {
  readonly replicaId: string;
  readonly softwareVersion: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly store: RegistryStore;
  readonly resourceStore: ResourceStore;
  /** Default: `RESOURCE_KINDS`. */
  readonly kinds?: readonly ResourceKind[];
  /** Returns problems with the features' state files. Default: none. */
  readonly fileProblems?: () => readonly string[];
  /** Reads the state files for a backup. Default: no files. */
  readonly copyState?: () => Promise<StateFilesCopy>;
  readonly encoder: UpdateEncoder;
  /** Resolves the host names of instances for xDS clients. */
  readonly resolver: NameResolver;
  readonly host: ServerHostState;
  readonly settleAfterMs?: number;
  /** How long tombstones and services without instances are kept. */
  readonly retentionMs?: number;
  /** The replicas that clients may use, this one included. Default: none. */
  readonly peers?: () => readonly ReplicaAddress[];
  /** Mean age at which streams are asked to move to another replica, if there is one. */
  readonly streamAgeMs?: number;
  /**
   * Returns how far this replica has applied each replica's changes. The result is sent with every response. Default:
   * ask the cluster.
   */
  readonly positions?: () => readonly OriginPosition[];
  /** Omitted for a standalone replica. */
  readonly cluster?: ClusterOptions;
  /**
   * Briefly delays an agent that saw newer changes at another replica, until this replica catches up. Default: the
   * cluster's implementation, or no delay without a cluster.
   */
  readonly whenCaughtUp?: WaitForCatchUp;
  /** Returns `undefined` if the cluster's trust was never initialised. Callers then have all rights. */
  readonly trust?: () => ClusterTrust | undefined;
  /** The names of the `reader` identities that have the role `controller`. */
  readonly controllers?: readonly string[];
  readonly readers?: ReaderSettings;
  /** An additional check that can deny calls that the rights allow. */
  readonly authorizer?: Authorizer;
  /** Called when a newer process uses this replica's id. Clients have been disconnected; the process should exit. */
  readonly fenced?: (reason: string) => void;
}

export type ReplicaParts = ReturnType<typeof assembleReplica>;

/**
 * Builds a replica's components, without restoring state or starting background work.
 * @param epoch the epoch of this run
 * @param settlesAtMs the monotonic time at which the replica becomes settled
 * @param loaded the state that the previous run saved
 */
export function assembleReplica(
  options: ControlPlaneOptions,
  epoch: number,
  settlesAtMs: number,
  loaded: Pick<LoadedState, "header" | "peerCopies" | "journal">,
) {
  const { replicaId, clock, log, store, softwareVersion, retentionMs } = options;
  const members = new ClusterMembers({ replicaId, epoch }, clock, log, retentionMs);
  const sharedClock = clusterClock(clock, () => members.clockOffsetsMs);
  const self = { replicaId, epoch };
  const asksUnowned = options.cluster?.prober !== undefined;
  const isLowOnMemory = (): boolean => options.host.heapRoom?.isLow === true;
  const memory = new MemoryAdmission(
    () => (isLowOnMemory() ? replicaId : members.lowOnMemoryId),
    clock,
    log,
  );
  const memoryRefusal = (): string | undefined => memory.refusal();
  const rules = { self, asksUnowned, retentionMs, memoryRefusal, recoversUntilMs: settlesAtMs };
  const known = options.cluster && { others: othersIn(() => cluster) };
  const registry = new JournaledRegistry({ ...rules, ...known, clock: sharedClock, log, store });
  const reconnectedAtMs = clock.nowMs() + (options.settleAfterMs ?? DEFAULT_SETTLE_AFTER_MS);
  const discovery = new Discovery(
    clock,
    epochOfRun(replicaId, epoch),
    (phase) => new ReplicaKnowledge(phase, () => contact, reconnectedAtMs),
  );
  const { knowledge } = discovery;
  const deps = { members, registry, discovery, softwareVersion, clock, log, epoch, loaded };
  const hasResources = (seen: OriginPosition): boolean =>
    hasSeenPosition(options.resourceStore, seen);
  const cluster: Cluster | undefined =
    options.cluster &&
    new Cluster(options.cluster, {
      ...deps,
      store,
      hasResources,
      isLowOnMemory,
      clusterClock: sharedClock,
    });
  // Discovery must observe after the cluster, so that it publishes changes that the cluster adds at a batch's end.
  registry.observe(discovery);
  if (cluster !== undefined) registry.observe(partitionRepublisher(registry.records, discovery));
  const events = new MeshEvents(clock);
  if (loaded.header !== undefined) events.replicaChanged("restarted", replicaId);
  members.observers.add((change, id) => events.replicaChanged(change, id));
  registry.observe(events);
  registry.observe(memory);
  const others = othersOf(options, cluster);
  const contact: PeerContact = cluster?.contact ?? STANDALONE_CONTACT;
  const turnover = newTurnover(options, epoch, others.peers);
  const sessions = new AttachSessions(registry, turnover, clock, contact);
  const encoder = encoderOf(options.encoder, others.positions);
  const drops = new DropCounter(log, clock, REPLICA_DROPS);
  const traffic = new MeshTraffic(
    clock,
    replicaId,
    registry.records,
    trafficPeers(options.cluster),
    drops,
    (key) => isExternal(discovery.find(key)),
  );
  const told = (one: ServiceTraffic, peer?: string) => traffic.reported(one, peer);
  const streams = { replicaId, clock, discovery, encoder, turnover, traffic: told, drops };
  const limits = new LimitDivider({ replicaId, clock, knowledge, peers: options.cluster });
  const silentMsOf = (id: string): number =>
    cluster?.list().find(({ origin }) => origin.replicaId === id)?.silentMs ?? 0;
  const watches = new WatchSessions({ ...streams, ...others, limits, silentMsOf });
  const { resources, delivery, storeHealth } = resourcesOf(options, discovery, cluster);
  const statusReports = statusReportsOf(options, drops, events);
  const shared = { registry, discovery, traffic, turnover, delivery, sharedClock, statusReports };
  const features = assembleFeatures({
    ...options,
    ...shared,
    ...{ watches, resources, streams: { ...streams, ...others } },
    cluster: options.cluster,
  });
  limits.follow(delivery);
  const peers = cluster?.calls ?? NO_PEERS;
  const renewals = new Renewals(registry, clock, peers);
  const { records } = registry;
  const wait = new ClusterWait({ clock, discovery, replicaId, settlesAtMs, peers });
  const waits = { wait, clock, discovery, registry: records, replicaId, delivery };
  const mirrors = new MirrorRecords({ resources, delivery, clock, log });
  const ranUntilMs =
    loaded.header === undefined && cluster === undefined ? Number.NEGATIVE_INFINITY : clock.nowMs();
  const lostAgoMs = (): number =>
    Math.min(clock.nowMs() - ranUntilMs, cluster?.members.stoppedAgoMs ?? Number.POSITIVE_INFINITY);
  const servedLists = new ServedLists({ ...options, discovery, lostAgoMs });
  const drains = new DrainWaiter({
    ...waits,
    standIns: features.standIns,
    conditions: [mirrors, servedLists],
    allowedEndpoints: (view) => transportRulesOf(view.resources, options.trust?.()?.mode).isAllowed,
  });
  const operations = { registry, sessions, discovery, renewals, drains };
  const replica = new RegistryReplica({ clock: sharedClock, knowledge, contact, ...operations });
  return {
    ...operations,
    ...features,
    sharedClock,
    cluster,
    contact,
    knowledge,
    turnover,
    events,
    traffic,
    limits,
    mirrors,
    servedLists,
    watches,
    resources,
    delivery,
    deliveries: new DeliveryWaiter(waits),
    storeHealth,
    statusReports,
    drops,
    rights: followRights(options, delivery, registry),
    replica,
  };
}

/** @param cluster a getter, because the cluster is created after the registry */
function othersIn(cluster: () => Cluster | undefined): PeerReachability {
  return {
    hearsAll: () => cluster()?.contact.hearsAll ?? false,
    hearsEveryone: () => cluster()?.contact.hearsEveryone ?? false,
    hasClockWitness: () => cluster()?.hasClockWitness ?? false,
    mayLackMs: () => cluster()?.contact.mayLackMs ?? Number.POSITIVE_INFINITY,
    recentPauseMs: () => cluster()?.members.recentPauseMs ?? 0,
  };
}

function resourcesOf(
  {
    resourceStore: store,
    kinds = RESOURCE_KINDS,
    replicaId,
    clock,
    cluster: peers,
  }: ControlPlaneOptions,
  discovery: Discovery,
  cluster: Cluster | undefined,
): { resources: Resources; delivery: ResourceDelivery; storeHealth: StoreHealth } {
  const waitingFor = (name: ReplicaCapability) => cluster?.releases.waitingFor(name)?.message;
  const delivery = new ResourceDelivery(store, kinds, discovery);
  followPolicyOverrides(delivery, discovery);
  const hearsSettledPeer = () => cluster?.list().some(({ flags }) => flags.isSettled) === true;
  const storeHealth = new StoreHealth({
    replicaId,
    clock,
    store,
    delivery,
    discovery,
    peers,
    hearsSettledPeer,
  });
  const whyLacking = () => storeHealth.whyLacking;
  const hasInstances = (key: ServiceKey): boolean => {
    discovery.commit();
    return (discovery.find(key)?.size ?? 0) > 0;
  };
  return {
    resources: new Resources({ store, kinds, waitingFor, whyLacking, hasInstances }),
    delivery,
    storeHealth,
  };
}

function statusReportsOf(
  options: ControlPlaneOptions,
  drops: ReplicaDropCounter,
  events: MeshEvents,
): StatusReports {
  return new StatusReports({
    ...options,
    drops,
    peers: options.cluster,
    onBackupMove: (agentId, move, former) => events.backupMoveReported(agentId, move, former),
    onInstance: (report) => events.instanceReported(report),
  });
}

function trafficPeers(cluster: ClusterOptions | undefined): TrafficPeers | undefined {
  if (cluster?.trafficCodec === undefined) return undefined;
  return { ...cluster, codec: cluster.trafficCodec };
}

function othersOf(options: ControlPlaneOptions, cluster: Cluster | undefined) {
  const { peers = () => [], positions, whenCaughtUp } = options;
  if (cluster === undefined) return { peers, positions, whenCaughtUp };
  return {
    peers: () => cluster.addresses(),
    positions:
      positions ?? (() => [...cluster.positions(), ...storePositions(options.resourceStore)]),
    whenCaughtUp:
      whenCaughtUp ??
      ((seen: readonly OriginPosition[], timeoutMs: number) =>
        cluster.whenCaughtUp(seen, timeoutMs)),
  };
}

/**
 * Wraps `encoder` to add replication positions to endpoint updates. Positions are read at encoding time, after the
 * changes were applied, so they never overstate progress.
 */
function encoderOf(
  encoder: UpdateEncoder,
  positions: (() => readonly OriginPosition[]) | undefined,
): UpdateEncoder {
  if (positions === undefined) return encoder;
  const placed = (update: WatchUpdate): WatchUpdate =>
    update.type === "endpoints" ? { ...update, positions: positions() } : update;
  return {
    encode: (update) => encoder.encode(placed(update)),
    sizeOf: (endpoint) => encoder.sizeOf(endpoint),
  };
}

/** The epoch seeds the random jitter, because it differs between runs but is reproducible in a simulation. */
function newTurnover(
  { clock, streamAgeMs }: ControlPlaneOptions,
  epoch: number,
  peers: () => readonly ReplicaAddress[],
): StreamTurnover {
  const hasElsewhere = () => peers().length > 1;
  return new StreamTurnover({ clock, random: newFastRandom(epoch), streamAgeMs, hasElsewhere });
}
