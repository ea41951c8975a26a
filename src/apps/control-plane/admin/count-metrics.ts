import type { MetricsText, Sample } from "../../../core/model/metrics-text.ts";
import type { ServerCounts } from "./admin-views.ts";

/** Counters of this replica, and the expiry of its certificate, for Prometheus. */
export function countMetrics(text: MetricsText, counts: ServerCounts): void {
  text.counter(
    "weir_leases_expired_total",
    "Registrations that expired: silent ones, and unowned ones that refused a connection.",
    byReason(counts.expired),
  );
  text.counter(
    "weir_admission_rejected_total",
    "Refused registrations, alone or in a batch.",
    byReason(counts.refused),
  );
  text.counter(
    "weir_watch_slow_closed_total",
    "Watchers that were disconnected because they acknowledged nothing.",
    [{ value: counts.slowWatchers }],
  );
  text.counter(
    "weir_grpc_server_handled_total",
    "Calls and streams that ended, by method and gRPC status.",
    counts.finishedCalls.map(({ method, code, count }) => ({
      labels: { method, code },
      value: count,
    })),
  );
  text.counter(
    "weir_dns_answers_total",
    "Answers by DNS, by code.",
    [...counts.dnsAnswers].map(([code, value]) => ({ labels: { code }, value })),
  );
  const { certificateExpiresAtMs: expiresAtMs, ca } = counts;
  if (ca !== undefined)
    text.gauge(
      "weir_ca_expiry_timestamp_seconds",
      "When the root of the cluster's CA ends, in seconds since 1970.",
      [{ value: ca.rootExpiresAtMs / 1_000 }],
    );
  if (expiresAtMs === undefined) return;
  text.gauge(
    "weir_cert_expiry_timestamp_seconds",
    "When the certificate in use ends, in seconds since 1970.",
    [{ value: expiresAtMs / 1_000 }],
  );
}

function byReason(counts: ReadonlyMap<string, number>): Sample[] {
  return [...counts].map(([reason, value]) => ({ labels: { reason }, value }));
}
