import type { ServerResources, ServerStatus } from "../../../api/registry-service.ts";
import { isExternal } from "../../../discovery/core/external-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { ACK_BUCKET_BOUNDS_MS } from "../../../discovery/watch/ack-times.ts";
import type { WatchSessions } from "../../../discovery/watch/watch-sessions.ts";
import {
  type MetricFamily,
  type MetricSample,
  MetricsBuilder,
} from "../../../shared/core/metrics-text.ts";
import { splitSoftwareVersion } from "../../../shared/core/software-version.ts";
import type { ReplicaDropCounter } from "../../../shared/log/drop-counter.ts";
import { lostLines } from "../../../shared/log/lost-lines.ts";
import { writeRegionMetrics } from "../regions/region-metrics.ts";
import type { RegionOverviewSource } from "../regions/region-overview.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import type { Rights } from "../rights/rights.ts";
import { addRightsMetrics } from "../rights/rights-metrics.ts";
import { writeStatusMetrics } from "../status/status-metrics.ts";
import type { StatusReports } from "../status/status-reports.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import type { XdsSessions } from "../xds/xds-sessions.ts";
import type { AdminViews } from "./admin-views.ts";
import { writeClusterMetrics } from "./cluster-metrics.ts";
import { writeCounterMetrics } from "./count-metrics.ts";
import { diskProblems } from "./disk-problems.ts";
import { writeInstanceMetrics } from "./instance-metrics.ts";
import { writeRequestMetrics } from "./request-metrics.ts";
import { writeTrafficMetrics } from "./traffic-metrics.ts";

export interface ServerMetricsSource extends RegionOverviewSource {
  readonly replica: RegistryReplica;
  readonly admin: AdminViews;
  readonly discovery: Discovery;
  readonly watches: WatchSessions;
  readonly xds: XdsSessions;
  readonly rights: Rights;
  readonly drops: ReplicaDropCounter;
  readonly statusReports: StatusReports;
  readonly traffic: Pick<MeshTraffic, "store" | "clock">;
}

export function serverMetrics(
  {
    discovery,
    replica,
    admin,
    watches,
    xds,
    traffic,
    rights,
    statusReports,
    drops,
    features,
  }: ServerMetricsSource,
  status: ServerStatus,
): MetricFamily[] {
  const text = new MetricsBuilder();
  const resources = admin.resources();
  text.gauge("weir_build_info", "The running version.", [
    { labels: { version: splitSoftwareVersion(status.softwareVersion).version }, value: 1 },
  ]);
  writeInstanceMetrics(text, replica.registry.services, discovery.views().filter(isExternal));
  writeStatusMetrics(text, statusReports);
  writeRegionMetrics(text, features.open.regionTrust.overview());
  text.counter(
    "weir_reports_dropped_total",
    "Data from agents that this replica dropped. The kind label is traffic_report, traffic_row (beyond a limit of the statistics), status_report or forbidden_report. The log gives the cause once a minute.",
    Object.entries(drops.totals).map(([kind, value]) => ({ labels: { kind }, value })),
  );
  addRightsMetrics(text, rights);
  text.gauge("weir_registry_services", "Known services.", one(status.serviceCount));
  text.gauge("weir_watch_streams", "Open Watch streams.", one(status.watchCount));
  text.gauge("weir_xds_streams", "Open xDS streams from gRPC and Envoy clients.", one(xds.size));
  text.counter(
    "weir_xds_requests_total",
    "Requests that gRPC and Envoy clients reported, by service and outcome.",
    requestsOf(xds),
  );
  text.gauge("weir_agents", "Agents by state.", byState(admin.agentStates()));
  text.histogram(
    "weir_watch_ack_seconds",
    "Time from an update to its acknowledgement by an agent.",
    ACK_BUCKET_BOUNDS_MS.map((ms) => ms / 1_000),
    [{ counts: watches.ackTimes.counts, sum: watches.ackTimes.sumMs / 1_000 }],
  );
  text.gauge("weir_attach_sessions", "Open Attach sessions.", one(status.sessionCount));
  text.gauge(
    "weir_settled",
    "1 once this replica considers its instance list complete after startup.",
    one(status.isSettled ? 1 : 0),
  );
  text.gauge(
    "weir_self_preservation_active",
    "1 for each scope (a service or the whole mesh) in which lease expiry is suspended.",
    status.frozen.map(({ scope }) => ({ labels: { scope }, value: 1 })),
  );
  text.counter(
    "weir_self_preservation_total",
    "Number of times that self-preservation suspended lease expiry.",
    one(status.freezeCount),
  );
  text.counter(
    "weir_discovery_version",
    "Latest version of the discovery data. Versions are not comparable across restarts.",
    one(status.version),
  );
  const broken = diskProblems(status, resources).length;
  text.gauge(
    "weir_degraded",
    "Current problems with the registry's journal or snapshot file.",
    one(broken),
  );
  writeRequestMetrics(text, traffic.store);
  writeTrafficMetrics(text, traffic.store, traffic.clock);
  writeCounterMetrics(text, admin.counts());
  resourceMetrics(text, resources);
  const cluster = admin.cluster();
  if (cluster !== undefined) writeClusterMetrics(text, cluster);
  return text.families;
}

function requestsOf(xds: XdsSessions): MetricSample[] {
  return [...xds.requests].flatMap(([service, counts]) =>
    Object.entries(counts).map(([outcome, value]) => ({ labels: { service, outcome }, value })),
  );
}

function resourceMetrics(text: MetricsBuilder, { policyStore, process }: ServerResources): void {
  const isWritable = policyStore.isWritable ? 1 : 0;
  text.gauge("weir_policies_writable", "1 while policies can be changed.", one(isWritable));
  text.gauge(
    "weir_overloaded",
    "1 if connections or requests arrived faster than the process could start them within the last 20 s.",
    one(process.isOverloaded ? 1 : 0),
  );
  text.gauge(
    "nodejs_eventloop_lag_seconds",
    "Maximum event loop delay within the last 10 to 20 s.",
    one(process.eventLoopLagMs / 1_000),
  );
  text.gauge(
    "nodejs_heap_size_used_bytes",
    "JavaScript heap memory in use.",
    one(process.heapUsedBytes),
  );
  text.counter(
    "weir_log_lines_dropped_total",
    "Log lines that could not be written to standard error.",
    one(lostLines.count),
  );
  text.gauge("process_open_fds", "Open files and sockets.", one(process.openFiles));
  const limit = one(process.openFilesLimit);
  text.gauge("process_max_fds", "Maximum number of open files, or 0 if unknown.", limit);
}

function byState(counts: ReadonlyMap<string, number>): MetricSample[] {
  return [...counts].map(([state, value]) => ({ labels: { state }, value }));
}

function one(value: number): MetricSample[] {
  return [{ value }];
}
