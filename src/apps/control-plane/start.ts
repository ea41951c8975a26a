import {
  DEFAULT_SETTLE_AFTER_MS,
  settlesAtMs as settleTimeOf,
} from "../../discovery/core/settling.ts";
import type { Discovery } from "../../discovery/discovery.ts";
import type { WatchSessions } from "../../discovery/watch/watch-sessions.ts";
import type { ServedLists } from "../../drains/served-lists.ts";
import type { PeerContact } from "../../registry/contact.ts";
import { SelfPreservation } from "../../registry/core/self-preservation.ts";
import type { JournaledRegistry } from "../../registry/journaled-registry.ts";
import { LeaseReaper } from "../../registry/lease-reaper.ts";
import { newRefusalTally } from "../../registry/registry-errors.ts";
import { longestLeaseMs, nextEpoch, restoreRegistry } from "../../registry/restore.ts";
import { SnapshotScheduler } from "../../registry/snapshot-scheduler.ts";
import type { LoadedState } from "../../registry/store/registry-store.ts";
import { Rebalancer } from "../../replication/rebalancer.ts";
import type { ReplicaDropCounter } from "../../shared/log/drop-counter.ts";
import type { Log } from "../../shared/log/log.ts";
import type { StreamTurnover } from "../../shared/streams/stream-turnover.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { pause } from "../../shared/timing/pause.ts";
import { createGuardedServices, type GuardedServices } from "./access/access.ts";
import { AdminViews } from "./admin/admin-views.ts";
import { assembleReplica, type ControlPlaneOptions, type ReplicaParts } from "./assemble.ts";
import { type OpenedFeatures, openFeatures, type StepResults } from "./features.ts";
import type { RegistryReplica } from "./registry-replica.ts";
import { reportResourceChanges } from "./resources/change-events.ts";
import { startLeaderWork } from "./resources/leader-work.ts";
import type { Resources } from "./resources/resources.ts";
import { Guard, type GuardOptions } from "./rights/guard.ts";
import type { Rights } from "./rights/rights.ts";
import type { StatusReports } from "./status/status-reports.ts";
import type { MeshTraffic } from "./traffic/traffic.ts";

/** Agents are asked to leave this long before streams end, so that they do not all reconnect at once. */
const DRAIN_NOTICE_MS = 500;

/** The delay before drained clients may reconnect to this address, about the duration of a restart. */
const RETRY_AFTER_MS = 1_000;

/** How often a replica that is due to settle checks whether its peers' records have arrived. */
const SYNC_CHECK_MS = 250;

/** One running replica without its listeners; simulations run the same code. */
export interface ControlPlane extends StepResults<"assemble"> {
  /** The APIs that protocol servers call. Each call first checks its caller's rights. */
  readonly access: GuardedServices & OpenedFeatures["apis"];
  readonly replica: RegistryReplica;
  readonly registry: JournaledRegistry;
  readonly discovery: Discovery;
  readonly contact: PeerContact;
  readonly watches: WatchSessions;
  readonly admin: AdminViews;
  readonly resources: Resources;
  readonly traffic: MeshTraffic;
  readonly servedLists: ServedLists;
  readonly statusReports: StatusReports;
  readonly drops: ReplicaDropCounter;
  readonly rights: Rights;
  readonly features: OpenedFeatures;
  /** Moves client streams to a replica that has newly joined the cluster. */
  readonly turnover: StreamTurnover;
  /** Drains all clients, ends their streams, and writes the final snapshot. */
  stop(): Promise<void>;
}

export function startControlPlane(options: ControlPlaneOptions): ControlPlane {
  const { clock, log, store, settleAfterMs = DEFAULT_SETTLE_AFTER_MS } = options;
  const startedAtMs = clock.nowMs();
  const loaded = store.load();
  // Closures must not capture `loaded`, which is as large as the registry.
  const { problems } = loaded;
  for (const problem of problems) log.warn({}, problem);
  const epoch = nextEpoch(loaded, clock.wallMs());
  const settlesAtMs = settleTimeOf({ startedAtMs, settleAfterMs }, longestLeaseMs(loaded));
  const parts = assembleReplica(options, epoch, settlesAtMs, loaded);
  const { cluster, resources, traffic, rights, limits, storeHealth } = parts;
  restoreLastRun(parts, loaded, options, { epoch, settlesAtMs });

  const snapshots = keepSnapshots(options, parts, loaded);
  const preservation = new SelfPreservation();
  const reaper = new LeaseReaper({ clock, log, preservation, ...parts });
  const rebalancer = newRebalancer(parts, clock, log);
  joinCluster(parts, rebalancer, (reason) => void stop().then(() => options.fenced?.(reason)));
  const endLeaderWork = startLeaderWork({ ...options, clock: parts.sharedClock });
  const ends = [
    storeHealth.start(),
    parts.delivery.stop,
    reportResourceChanges(resources, parts.events),
    ...[traffic, rights, limits, parts.statusReports].map((part) => part.start()),
  ];
  const cancelSettle = settleWhen(parts, clock, log, settlesAtMs - startedAtMs);
  let isDraining = false;
  const refusals = newRefusalTally();
  const admin = new AdminViews({
    ...options,
    ...parts,
    preservation,
    reaper,
    refusals,
    startedAtMs,
    cluster: cluster?.view,
    isDraining: () => isDraining,
    resourceStore: storeHealth,
    degraded: () =>
      nonEmpty(
        ...problems,
        ...(options.fileProblems?.() ?? []),
        snapshots.failure,
        storeHealth.state.problem,
      ),
  });
  const { access, features } = openGuardedApis(options, parts, { admin, refusals, snapshots });
  ends.push(features.stop);
  const stop = once(async () => {
    isDraining = true;
    cancelSettle();
    for (const end of ends) end();
    reaper.stop();
    parts.discovery.stop();
    const termEnded = endLeaderWork();
    cluster?.leave();
    rebalancer.planFarewell();
    await drainAllClients(clock, parts, features);
    await snapshots.stop();
    await Promise.all([termEnded, resources.store.close()]);
    await store.close();
  });
  return { ...parts, access, admin, features, stop };
}

function openGuardedApis(
  options: ControlPlaneOptions,
  parts: ReplicaParts,
  running: Pick<GuardOptions, "refusals"> & { admin: AdminViews; snapshots: SnapshotScheduler },
): Pick<ControlPlane, "access" | "features"> {
  const all = { ...options, ...parts, ...running, cluster: options.cluster };
  const guard = new Guard(all);
  const features = openFeatures({ ...all, guard });
  return { access: { ...createGuardedServices(guard, all), ...features.apis }, features };
}

function restoreLastRun(
  { registry, cluster, discovery }: ReplicaParts,
  loaded: LoadedState,
  { clock, log }: ControlPlaneOptions,
  { epoch, settlesAtMs }: { readonly epoch: number; readonly settlesAtMs: number },
): void {
  const time = { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
  const restoredCount = restoreRegistry(registry.records, loaded, time, settlesAtMs);
  if (restoredCount > 0) log.info({ restoredCount, epoch }, "restored instances of the last run");
  registry.publish();
  const wasAlone = cluster === undefined || loaded.header?.peers?.length === 0;
  if (restoredCount > 0 && wasAlone) discovery.restored();
}

function keepSnapshots(
  { log, store }: ControlPlaneOptions,
  // Removals are timestamped with the cluster's clock, so a restart must measure their age with the same clock.
  { registry, cluster, discovery, sharedClock: clock }: ReplicaParts,
  { header }: LoadedState,
): SnapshotScheduler {
  const peers = () => {
    const known = cluster?.missing.peers();
    // Until this replica has settled, an empty peer list may be incomplete, so keep the saved list.
    return known?.length === 0 && !discovery.isSettled ? header?.peers : known;
  };
  return new SnapshotScheduler({ clock, log, store, registry, peers, copies: cluster?.copies });
}

function newRebalancer(
  { cluster, discovery, turnover }: ReplicaParts,
  clock: Clock,
  log: Log,
): Rebalancer {
  const members = () => cluster?.list() ?? [];
  const isServing = () => discovery.isSettled && cluster?.members.hearsAny === true;
  return new Rebalancer({ clock, log, turnover, members, isServing });
}

function joinCluster(
  parts: ReplicaParts,
  rebalancer: Rebalancer,
  fenced: (reason: string) => void,
): void {
  const { cluster, renewals, drains, deliveries, turnover, storeHealth } = parts;
  cluster?.start({
    renew: (leases) => renewals.renewOwn(leases),
    pending: (question) =>
      "resource" in question ? deliveries.answer(question) : drains.answer(question),
    sendAway: (isCutOff) => turnover.setCutOff(isCutOff || storeHealth.whyLacking !== undefined),
    streams: () => turnover.counts,
    balance: () => rebalancer.tick(),
    fenced,
  });
}

/** Notifies clients of the shutdown, then ends their streams. Peers receive every change until then. */
async function drainAllClients(
  clock: Clock,
  { replica, watches, cluster }: ReplicaParts,
  features: OpenedFeatures,
): Promise<void> {
  replica.startDraining(RETRY_AFTER_MS);
  watches.drain(RETRY_AFTER_MS);
  await pause(clock, DRAIN_NOTICE_MS);
  cluster?.stop(true);
  watches.end();
  features.endStreams();
  replica.sessions.end();
}

/** Settles the replica after `delayMs`, or later if peers' records are still missing. @returns a cancel function */
function settleWhen(
  { discovery, cluster }: ReplicaParts,
  clock: Clock,
  log: Log,
  delayMs: number,
): () => void {
  let cancel = clock.after(delayMs, function poll() {
    if (cluster?.maySettle === false) {
      cancel = clock.after(SYNC_CHECK_MS, poll);
      return;
    }
    discovery.settle();
    log.info({}, "settled: answers are complete from now on");
  });
  return () => cancel();
}

function once(task: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | undefined;
  return () => {
    running ??= task();
    return running;
  };
}

function nonEmpty(...problems: readonly string[]): string[] {
  return problems.filter((problem) => problem !== "");
}
