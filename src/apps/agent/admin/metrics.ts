import type { ConnectionState } from "../../../client/connection-loop.ts";
import type { Svid } from "../../../identity/mesh-identity.ts";
import type { AttemptStats } from "../../../proxy/telemetry/service-stats.ts";
import type { UnknownNameCounts } from "../../../proxy/telemetry/unknown-name-counter.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import type { AdmissionStats } from "../../../shared/core/admission-queue.ts";
import {
  type MetricFamily,
  type MetricLabels,
  type MetricSample,
  MetricsBuilder,
  type SplitSample,
} from "../../../shared/core/metrics-text.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import {
  emptyOutcomeCounts,
  type OutcomeCounts,
  REQUEST_OUTCOMES,
  type RequestOutcome,
} from "../../../shared/core/request-outcome.ts";
import { splitSoftwareVersion } from "../../../shared/core/software-version.ts";
import type { DropKind } from "../../../shared/log/drop-counter.ts";
import { lostLines } from "../../../shared/log/lost-lines.ts";
import { writeConnectionMetrics } from "../../../telemetry/core/connection-metrics.ts";
import { LATENCY_BOUNDS_MS, toWholeBuckets } from "../../../telemetry/core/latency-histogram.ts";
import type { OutsideHostCounts } from "../../../telemetry/core/outside-host-counts.ts";
import { writeRouteMetrics } from "../../../telemetry/core/route-metrics.ts";

export interface ProcessStats {
  readonly residentBytes: number;
  readonly cpuSeconds: number;
  readonly uptimeSeconds: number;
  /** `openFiles` and `openFilesLimit` are 0 when unknown. */
  readonly openFiles: number;
  readonly openFilesLimit: number;
  /** The admission queues, by kind of work. */
  readonly admission: Readonly<Record<string, AdmissionStats>>;
  readonly isOverloaded: boolean;
}

export interface MetricsInput {
  readonly version: string;
  readonly nowMs: number;
  readonly watch: ConnectionState;
  /** The monotonic time of the last control plane message; `undefined` before the first message. */
  readonly lastHeardAtMs: number | undefined;
  readonly services: readonly ServiceEntry[];
  /** The services that have counters. The others have only gauges. */
  readonly counted: readonly ServiceEntry[];
  readonly unknownNames: UnknownNameCounts;
  /** The request outcome counts of each inbound port. */
  readonly served?: Iterable<readonly [ServiceKey, OutcomeCounts]>;
  readonly inFlight: number;
  /** For each TCP service, whether one of its local ports refuses connections. */
  readonly closedUpstreams?: readonly (readonly [ServiceKey, boolean])[];
  readonly rejectedCount?: number;
  readonly unroutedCount?: number;
  readonly outsideHosts?: readonly OutsideHostCounts[] | undefined;
  readonly dropped?: Readonly<Record<DropKind, number>>;
  readonly process: ProcessStats;
  /** The certificates in use: the agent's identity certificates, and port certificates (`file:PATH` or `acme:HOST`). */
  readonly svids?:
    | readonly (Pick<Svid, "id" | "expiresAtMs"> & { readonly validFromMs?: number })[]
    | undefined;
}

const BOUNDS_SECONDS = LATENCY_BOUNDS_MS.map((ms) => ms / 1_000);

/** The one service label of all names that belong to no service, because callers can make up any number of them. */
const UNKNOWN_NAMES_LABEL = "(unknown)";

export function agentMetrics(input: MetricsInput): MetricFamily[] {
  const text = new MetricsBuilder();
  const { services, counted } = input;
  // Clears expired ejections, which would otherwise remain while there is no traffic.
  for (const { upstream } of services) upstream.health.review(input.nowMs);
  text.gauge("weir_agent_build_info", "Always 1; the version is a label.", [
    { labels: { version: splitSoftwareVersion(input.version).version }, value: 1 },
  ]);
  controlPlane(text, input);
  outcomes(text, input);
  attempts(text, counted);
  writeRouteMetrics(text, "weir_agent_route", counted, ({ upstream }) => [
    ...upstream.stats.routes.all(),
  ]);
  writeConnectionMetrics(text, "weir_agent", counted, ({ upstream }) =>
    upstream.stats.connections?.read(),
  );
  counters(text, counted);
  unavailable(text, input);
  endpoints(text, services);
  limited(text, counted);
  admission(text, input.process);
  drops(text, input);
  outside(text, input);
  const rejected =
    "Requests rejected before routing because they were invalid, were too large or lacked a token.";
  text.counter("weir_agent_rejected_total", rejected, one(input.rejectedCount ?? 0));
  const unrouted =
    "Requests that failed because no route matched, or because no control plane had described their service.";
  text.counter("weir_agent_unrouted_total", unrouted, one(input.unroutedCount ?? 0));
  text.gauge("weir_agent_in_flight", "Requests in flight.", one(input.inFlight));
  text.gauge(
    "weir_agent_upstream_closed",
    "1 while a local port of a TCP service refuses connections, usually because the service has no usable instance.",
    (input.closedUpstreams ?? []).map(([service, isClosed]) => ({
      labels: { service },
      value: Number(isClosed),
    })),
  );
  text.gauge(
    "weir_agent_certificate_expiry_timestamp_seconds",
    "Expiry time of each certificate in use, in Unix seconds. The id label is a SPIFFE ID, file:PATH or acme:HOST. The value is 0 for a missing gateway certificate.",
    (input.svids ?? []).map(({ id, expiresAtMs }) => ({
      labels: { id },
      value: expiresAtMs / 1_000,
    })),
  );
  text.gauge(
    "weir_agent_certificate_start_timestamp_seconds",
    "Time from which each certificate with the id file:PATH or acme:HOST is valid, in Unix seconds.",
    (input.svids ?? []).flatMap(({ id, validFromMs }) =>
      validFromMs ? { labels: { id }, value: validFromMs / 1_000 } : [],
    ),
  );
  const { residentBytes, cpuSeconds, uptimeSeconds, openFiles, openFilesLimit } = input.process;
  text.gauge("process_resident_memory_bytes", "Resident memory.", one(residentBytes));
  text.counter("process_cpu_seconds_total", "CPU time, user and system.", one(cpuSeconds));
  text.gauge("process_uptime_seconds", "Time since the process started.", one(uptimeSeconds));
  text.gauge("process_open_fds", "Open files and sockets.", one(openFiles));
  text.gauge(
    "process_max_fds",
    "Maximum number of open files, or 0 if unknown.",
    one(openFilesLimit),
  );
  return text.families;
}

function controlPlane(text: MetricsBuilder, input: MetricsInput): void {
  const { watch, lastHeardAtMs, nowMs, services } = input;
  const connected = "1 while the agent is connected to a control plane.";
  text.gauge("weir_agent_control_plane_connected", connected, one(watch.isConnected ? 1 : 0));
  const ageSeconds = lastHeardAtMs === undefined ? Number.NaN : (nowMs - lastHeardAtMs) / 1_000;
  const age =
    "Time since the last message from the control plane, or NaN before the first message.";
  text.gauge("weir_agent_last_update_age_seconds", age, one(ageSeconds));
  const saved = services.filter(({ origin }) => origin === "saved").length;
  const help = "Services whose endpoints come from the last-known-good file.";
  text.gauge("weir_agent_services_from_last_known_good", help, one(saved));
  text.gauge(
    "weir_agent_held_endpoints",
    "Endpoints that the agent retains or ignores, because the control plane's instance list may be incomplete or outdated.",
    services.values().map(({ key, set }) => ({ labels: { service: key }, value: set.heldCount })),
  );
}

function drops(text: MetricsBuilder, { dropped }: MetricsInput): void {
  text.counter(
    "weir_agent_dropped_total",
    "Data that the agent dropped. The kind label is span, mirrored_request or traffic_report. The log gives the cause.",
    Object.entries<number>(dropped ?? {}).map(([kind, value]) => ({ labels: { kind }, value })),
  );
  text.counter(
    "weir_agent_log_lines_dropped_total",
    "Log lines, including access log lines, that could not be written to standard error.",
    one(lostLines.count),
  );
}

function outside(text: MetricsBuilder, { outsideHosts = [] }: MetricsInput): void {
  text.counter(
    "weir_agent_outside_requests_total",
    "Requests and tunnels to undeclared hosts outside the mesh. The action label is forwarded or refused. The host label is HOST:PORT, or (other) after a process has seen 200 hosts.",
    outsideHosts.flatMap((counts) =>
      (["forwarded", "refused"] as const)
        .map((action) => ({ labels: { host: counts.host, action }, value: counts[action] }))
        .filter(({ value }) => value > 0),
    ),
  );
}

function outcomes(
  text: MetricsBuilder,
  { counted, unknownNames, served = [] }: MetricsInput,
): void {
  const sample = (service: string, direction: string, counts: OutcomeCounts) => ({
    labels: { service, direction },
    counts,
  });
  const received = new Map<ServiceKey, OutcomeCounts>();
  for (const [service, ofPort] of served) {
    const sum = received.getOrInsertComputed(service, emptyOutcomeCounts);
    for (const outcome of REQUEST_OUTCOMES) sum[outcome] += ofPort[outcome];
  }
  function* samples(): Generator<SplitSample<RequestOutcome>> {
    for (const { key, upstream } of counted)
      yield sample(key, "outbound", upstream.stats.requests.totals);
    yield sample(UNKNOWN_NAMES_LABEL, "outbound", unknownNames.outcomes);
    for (const [service, counts] of received) yield sample(service, "inbound", counts);
  }
  const help =
    "Requests by service, direction and outcome. Each request counts once, regardless of retries. Names that belong to no service count as the service (unknown).";
  text.counterBy("weir_agent_outcomes_total", help, "outcome", REQUEST_OUTCOMES, samples());
}

function attempts(text: MetricsBuilder, services: readonly ServiceEntry[]): void {
  function* byEndpoint(): Generator<{ labels: MetricLabels; stats: AttemptStats }> {
    for (const { key, upstream } of services)
      for (const load of [...upstream.loads])
        yield {
          labels: { service: key, endpoint: load.endpoint.id },
          stats: upstream.stats.of(load),
        };
  }
  text.counterBy(
    "weir_agent_requests_total",
    "Request attempts by service, endpoint and outcome. Failures include 5xx responses, connection errors and timeouts.",
    "code_class",
    ["success", "failure", "cancelled"],
    byEndpoint().map(({ labels, stats }) => ({
      labels,
      counts: { success: stats.succeeded, failure: stats.failed, cancelled: stats.cancelled },
    })),
  );
  // This family follows the ended attempts, so that a page never shows more attempts ended than started.
  text.counter(
    "weir_agent_endpoint_attempts_total",
    "Request attempts started, including retries, by service and endpoint.",
    byEndpoint().map(({ labels, stats }) => ({ labels, value: stats.begun })),
  );
  text.histogram(
    "weir_agent_request_duration_seconds",
    "Duration of request attempts, excluding cancelled attempts. For HTTP/1.1, the duration includes the whole response body or WebSocket connection.",
    BOUNDS_SECONDS,
    services.values().map(({ key, upstream }) => {
      const { latency, latencySumMs } = upstream.stats;
      return {
        labels: { service: key },
        counts: toWholeBuckets(latency).latency,
        sum: latencySumMs / 1_000,
      };
    }),
  );
}

function limited(text: MetricsBuilder, services: readonly ServiceEntry[]): void {
  text.counter(
    "weir_agent_limited_total",
    "Requests rejected by a service's Limits resource. The limit label is the name of the rate limit, or (concurrency).",
    services.values().flatMap(({ key: service, upstream: { limits } }) => {
      const rates = (limits?.rates ?? []).map(({ limiter }) => ({
        labels: { service, limit: limiter.spec.name },
        value: limiter.refusedCount,
      }));
      const labels = { service, limit: "(concurrency)" };
      return limits?.concurrency ? [...rates, { labels, value: limits.overflowCount }] : rates;
    }),
  );
}

function counters(text: MetricsBuilder, services: readonly ServiceEntry[]): void {
  const families = [
    ["weir_agent_retries_total", "Retries that this agent sent.", "retries"],
    [
      "weir_agent_retries_refused_total",
      "Retries skipped because the retry budget was exhausted.",
      "retriesRefused",
    ],
    ["weir_agent_ejections_total", "Endpoint ejections caused by failures.", "ejections"],
  ] as const;
  for (const [name, help, field] of families) {
    const samples = services.values().map(({ key, upstream }) => ({
      labels: { service: key },
      value: upstream.stats[field],
    }));
    text.counter(name, help, samples);
  }
}

function unavailable(text: MetricsBuilder, { counted, unknownNames }: MetricsInput): void {
  function* samples(): Generator<MetricSample> {
    for (const { key, upstream } of counted)
      yield { labels: { service: key }, value: upstream.stats.unavailable };
    yield { labels: { service: UNKNOWN_NAMES_LABEL }, value: unknownNames.unavailable };
  }
  text.counter(
    "weir_agent_unavailable_total",
    "Requests for which no endpoint was available. Names that belong to no service count as the service (unknown).",
    samples(),
  );
}

function endpoints(text: MetricsBuilder, services: readonly ServiceEntry[]): void {
  text.gauge(
    "weir_agent_endpoints",
    "Endpoints known, by service.",
    services.values().map(({ key, upstream }) => ({
      labels: { service: key },
      value: upstream.endpointCount,
    })),
  );
  text.gauge(
    "weir_agent_candidates",
    "Endpoints currently eligible for load balancing, by service.",
    services.values().map(({ key, upstream }) => ({
      labels: { service: key },
      value: upstream.candidates.length,
    })),
  );
  text.gauge(
    "weir_agent_ejected_endpoints",
    "Endpoints currently ejected from load balancing because of failures, by service.",
    services
      .values()
      .map((entry) => ({ labels: { service: entry.key }, value: ejectedCount(entry) })),
  );
}

function ejectedCount({ upstream }: ServiceEntry): number {
  return Array.from(upstream.loads).filter(({ ejection }) => ejection !== undefined).length;
}

function one(value: number): MetricSample[] {
  return [{ value }];
}

function admission(text: MetricsBuilder, process: ProcessStats): void {
  const byKind = (read: (stats: AdmissionStats) => number) =>
    Object.entries(process.admission).map(([kind, stats]) => ({
      labels: { kind },
      value: read(stats),
    }));
  text.gauge(
    "weir_agent_overloaded",
    "1 if connections or requests saturated the process or arrived faster than it could start them within the last 20 s.",
    one(process.isOverloaded ? 1 : 0),
  );
  text.gauge(
    "weir_agent_admission_wait_seconds",
    "How long the oldest work has been waiting for CPU time. The kind label is connection, handshake, request (HTTP/1.1) or stream (HTTP/2).",
    byKind(({ oldestWaitMs }) => oldestWaitMs / 1_000),
  );
  text.counter(
    "weir_agent_admission_rejected_total",
    "New connections, TLS handshakes and requests that were rejected because the process was overloaded.",
    byKind(({ rejected }) => rejected),
  );
}
