import type { ClusterStatus } from "../../../api/registry-service.ts";
import type { ClusterMember } from "../../../replication/cluster-status.ts";
import type { ReplicatedMember } from "../../../replication/cluster-view.ts";
import type { MetricSample, MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import { isLive } from "../../../shared/core/replica-state.ts";

export function writeClusterMetrics(text: MetricsBuilder, cluster: ClusterStatus): void {
  const others = cluster.members.filter(({ isSelf }) => !isSelf);
  const live = others.filter(({ state }) => isLive(state));
  text.gauge("weir_cluster_members", "Replicas by state, including this replica.", states(cluster));
  text.gauge(
    "weir_cluster_synced",
    "1 while this replica is not isolated and has received all known changes from its reachable peers.",
    one(cluster.isSynced ? 1 : 0),
  );
  const isIsolated = cluster.members.some((member) => member.isSelf && member.isIsolated);
  text.gauge(
    "weir_cluster_isolated",
    "1 while this replica reaches too few peers to declare any peer dead.",
    one(isIsolated ? 1 : 0),
  );
  const { orphanCount: orphans, unownedCount: unowned } = cluster;
  text.gauge(
    "weir_orphans",
    "Instances that remain in service although their owning replica is gone.",
    one(orphans),
  );
  text.gauge(
    "weir_unowned_instances",
    "Instances taken over from another replica whose clients have not reconnected.",
    one(unowned),
  );
  const isLeader = cluster.members.some(({ isSelf, id }) => isSelf && id === cluster.leader);
  text.gauge(
    "weir_cluster_leader",
    "1 while this replica leads the cluster.",
    one(isLeader ? 1 : 0),
  );
  text.gauge(
    "weir_cluster_strays",
    "Running replicas that use an incompatible version of the replication protocol.",
    one(cluster.strays.length),
  );
  text.gauge(
    "weir_cluster_waiting_features",
    "Features that stay disabled until every replica supports them.",
    one(cluster.waiting.length),
  );
  peers(text, live);
  copies(text, others);
  bus(text, cluster);
}

function states({ members }: ClusterStatus): MetricSample[] {
  const counts = new Map<string, number>();
  for (const { state } of members) counts.set(state, (counts.get(state) ?? 0) + 1);
  const all = ["alive", "suspect", "dead", "left"];
  return all.map((state) => ({ labels: { state }, value: counts.get(state) ?? 0 }));
}

function peers(text: MetricsBuilder, live: readonly ClusterMember[]): void {
  const gauge = (name: string, help: string, value: (member: ClusterMember) => number): void =>
    text.gauge(name, help, byPeer(live, value));
  gauge(
    "weir_cluster_peer_lag",
    "Changes made by the peer that this replica has not yet received.",
    ({ lag }) => lag,
  );
  gauge(
    "weir_cluster_peer_agrees",
    "1 while this replica has received all of the peer's changes.",
    ({ digest }) => (digest === "agrees" ? 1 : 0),
  );
  gauge(
    "weir_cluster_peer_silent_seconds",
    "Time since the last message from the peer.",
    ({ silentMs }) => silentMs / 1_000,
  );
  gauge(
    "weir_clock_offset_seconds",
    "The peer's wall clock minus this replica's, transit time included.",
    ({ clockOffsetMs }) => clockOffsetMs / 1_000,
  );
}

function copies(text: MetricsBuilder, others: readonly ReplicatedMember[]): void {
  const known = others.filter(({ pulls }) => pulls !== undefined);
  const counter = (name: string, help: string, value: (of: ClusterMember) => number): void =>
    text.counter(name, help, byPeer(known, value));
  text.gauge(
    "weir_cluster_peer_instances",
    "Registered instances whose leases the peer owns.",
    byPeer(others, ({ instanceCount }) => instanceCount),
  );
  text.counter(
    "weir_quarantined_records_total",
    "Registrations of the peer that arrived with a timestamp more than 5 s in the future. They are applied like all others.",
    byPeer(others, ({ futureDatedCount }) => futureDatedCount),
  );
  counter(
    "weir_digest_mismatch_total",
    "State comparisons with the peer that found differences, excluding the initial comparison.",
    ({ mismatchCount }) => mismatchCount,
  );
  counter(
    "weir_bus_gap_total",
    "Gaps detected in the changes received from the peer.",
    ({ gapCount }) => gapCount,
  );
  text.counter(
    "weir_bus_resync_total",
    "Resynchronisations with the peer, to fetch missed changes or to repair differences.",
    known.flatMap(({ id: peer, pulls }) =>
      (["changes", "differences"] as const).map((reason) => ({
        labels: { peer, reason },
        value: pulls?.[reason] ?? 0,
      })),
    ),
  );
}

function bus(text: MetricsBuilder, { bus: state, garbageCount }: ClusterStatus): void {
  text.gauge(
    "weir_bus_connected",
    "1 while this replica is connected to NATS.",
    one(state.isConnected ? 1 : 0),
  );
  const rtt = state.rttMs === undefined ? Number.NaN : state.rttMs / 1_000;
  text.gauge(
    "weir_bus_rtt_seconds",
    "Latest round-trip time to NATS, or NaN if unknown.",
    one(rtt),
  );
  text.counter("weir_bus_reconnects_total", "Reconnections to NATS.", one(state.reconnectCount));
  text.counter(
    "weir_bus_dropped_total",
    "Messages that could not be sent to NATS.",
    one(state.droppedCount),
  );
  text.counter(
    "weir_bus_unreadable_total",
    "Messages on the cluster's NATS subjects that could not be decoded.",
    one(garbageCount),
  );
  text.gauge(
    "weir_bus_denied_subjects",
    "NATS subjects that this replica has no permission to use.",
    one(state.denied.length),
  );
}

function byPeer(
  members: readonly ClusterMember[],
  value: (member: ClusterMember) => number,
): MetricSample[] {
  return members.map((member) => ({ labels: { peer: member.id }, value: value(member) }));
}

function one(value: number): MetricSample[] {
  return [{ value }];
}
