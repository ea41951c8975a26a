import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { findPrometheus } from "../../support/prometheus.ts";
import { scratchFolder } from "../../support/scratch-folder.ts";
import { repositoryFile } from "../../support/text-fences.ts";

/** packaging/prometheus/alerts.yml, checked by Prometheus' own promtool: each fault fires its alert, and no other one. */

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly description: string };
}

const ALERTS = repositoryFile("packaging/prometheus/alerts.yml");
const RULES: Rule[] = parse(readFileSync(ALERTS, "utf8"))
  .groups.flatMap(({ rules }: { rules: Rule[] }) => rules)
  .filter(({ alert }: Rule) => alert !== undefined);

/** Longer than the longest `for`. */
const MINUTES = 70;

/** `VALUE` stays as it is; `+STEP` grows by that much each minute. */
function values(text: string): string {
  return text.startsWith("+") ? `0${text}x${MINUTES}` : `${text}+0x${MINUTES}`;
}

/** A cluster of two replicas in which some things are slow or fail, as everywhere. */
const HEALTHY: Readonly<Record<string, string>> = {
  'up{job="weir",instance="a"}': "1",
  'up{job="weir",instance="b"}': "1",
  'weir_service_requests_total{instance="a",service="s",code_class="success"}': "+600",
  'weir_service_requests_total{instance="a",service="s",code_class="failure"}': "+6",
  'weir_service_requests_total{instance="a",service="s",code_class="cancelled"}': "+300",
  'weir_service_request_duration_seconds_bucket{instance="a",service="s",le="0.5"}': "+600",
  'weir_service_request_duration_seconds_bucket{instance="a",service="s",le="2.0"}': "+605",
  'weir_service_request_duration_seconds_bucket{instance="a",service="s",le="+Inf"}': "+605",
  'weir_service_instances{instance="a",service="s",state="healthy"}': "1",
  'weir_service_instances{instance="a",service="unused",state="healthy"}': "0",
  'weir_cluster_members{instance="a",state="alive"}': "2",
  'weir_cluster_members{instance="a",state="dead"}': "0",
  'weir_cluster_members{instance="a",state="left"}': "1",
  'weir_cluster_synced{instance="a"}': "1",
  'weir_cluster_isolated{instance="a"}': "0",
  'weir_cluster_peer_agrees{instance="a",peer="b"}': "1",
  'weir_cluster_leader{instance="a"}': "1",
  'weir_cluster_leader{instance="b"}': "0",
  'weir_settled{instance="a"}': "1",
  'weir_degraded{instance="a"}': "0",
  'nodejs_eventloop_lag_seconds{job="weir",instance="a"}': "0.1",
  'nodejs_eventloop_lag_seconds{job="other",instance="c"}': "5",
  'weir_cert_expiry_timestamp_seconds{instance="a"}': "700000",
  'weir_grpc_server_handled_total{instance="a",method="m",code="CANCELLED"}': "+60",
  'weir_grpc_server_handled_total{instance="a",method="m",code="INTERNAL"}': "0",
  'weir_bus_connected{instance="a"}': "1",
  'weir_bus_denied_subjects{instance="a"}': "0",
  'weir_bus_unreadable_total{instance="a"}': "0",
  'weir_bus_gap_total{instance="a",peer="b"}': "+6",
  'weir_policies_writable{instance="a"}': "1",
  'weir_self_preservation_active{instance="a",scope="other"}': "0",
  'weir_orphans{instance="a"}': "0",
  'weir_leases_expired_total{instance="a",reason="silent"}': "+1",
  'weir_admission_rejected_total{instance="a",reason="SUPERSEDED"}': "+60",
  'weir_clock_offset_seconds{instance="a",peer="b"}': "-0.2",
  'weir_quarantined_records_total{instance="a",peer="b"}': "0",
  'weir_alarms{instance="a",rule="agent-stale"}': "0",
  'weir_alarms{instance="a",rule="service-slow"}': "1",
  'weir_watch_ack_seconds_bucket{instance="a",le="0.1"}': "+60",
  'weir_watch_ack_seconds_bucket{instance="a",le="5.0"}': "+60",
  'weir_watch_ack_seconds_bucket{instance="a",le="+Inf"}': "+60",
  'weir_watch_slow_closed_total{instance="a"}': "0",
};

/** What is different when an alert must fire. */
const FAULTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  WeirServiceFailing: {
    'weir_service_requests_total{instance="a",service="s",code_class="failure"}': "+60",
  },
  WeirServiceSlow: {
    'weir_service_request_duration_seconds_bucket{instance="a",service="s",le="0.5"}': "+500",
  },
  WeirServiceEmpty: {
    'weir_service_instances{instance="a",service="s",state="healthy"}': "0",
    'weir_service_instances{instance="a",service="s",state="unhealthy"}': "3",
  },
  WeirReplicaDown: { 'up{job="weir",instance="b"}': "0" },
  WeirReplicaSilent: { 'weir_cluster_members{instance="a",state="dead"}': "1" },
  WeirReplicaBehind: { 'weir_cluster_synced{instance="a"}': "0" },
  WeirReplicaIsolated: { 'weir_cluster_isolated{instance="a"}': "1" },
  WeirReplicasDisagree: { 'weir_cluster_peer_agrees{instance="a",peer="b"}': "0" },
  WeirNotSettled: { 'weir_settled{instance="a"}': "0" },
  WeirReplicaDegraded: { 'weir_degraded{instance="a"}': "1" },
  WeirReplicaOverloaded: { 'nodejs_eventloop_lag_seconds{job="weir",instance="a"}': "0.7" },
  WeirCertificateExpires: { 'weir_cert_expiry_timestamp_seconds{instance="a"}': "500000" },
  WeirInternalErrors: {
    'weir_grpc_server_handled_total{instance="a",method="m",code="INTERNAL"}': "+1",
  },
  WeirNatsDisconnected: { 'weir_bus_connected{instance="a"}': "0" },
  WeirNatsPermissionMissing: { 'weir_bus_denied_subjects{instance="a"}': "2" },
  WeirNatsForeignMessages: { 'weir_bus_unreadable_total{instance="a"}': "+1" },
  WeirNatsLosesMessages: { 'weir_bus_gap_total{instance="a",peer="b"}': "+120" },
  WeirPoliciesReadOnly: { 'weir_policies_writable{instance="a"}': "0" },
  WeirNoLeader: { 'weir_cluster_leader{instance="a"}': "0" },
  WeirExpiryFrozen: { 'weir_self_preservation_active{instance="a",scope="default/s"}': "1" },
  WeirInstancesWithoutOwner: { 'weir_orphans{instance="a"}': "1" },
  WeirInstancesExpire: { 'weir_leases_expired_total{instance="a",reason="refused"}': "+12" },
  WeirLimitReached: { 'weir_admission_rejected_total{instance="a",reason="LIMIT_REACHED"}': "+1" },
  WeirClockWrong: { 'weir_clock_offset_seconds{instance="a",peer="b"}': "-2" },
  WeirRecordsQuarantined: { 'weir_quarantined_records_total{instance="a",peer="b"}': "+1" },
  WeirAgentsBehind: { 'weir_alarms{instance="a",rule="agent-stale"}': "1" },
  WeirChangesArriveLate: { 'weir_watch_ack_seconds_bucket{instance="a",le="0.1"}': "+30" },
  WeirAgentsDisconnected: { 'weir_watch_slow_closed_total{instance="a"}': "+1" },
};

/** Faults with consequences, and the one alert that explains them. */
const WITH_CONSEQUENCES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  WeirServiceEmpty: {
    'weir_service_instances{instance="a",service="s",state="healthy"}': "0",
    'weir_service_requests_total{instance="a",service="s",code_class="failure"}': "+6000",
  },
  WeirReplicaDown: {
    'up{job="weir",instance="b"}': "0",
    'weir_cluster_members{instance="a",state="dead"}': "1",
  },
  WeirNatsDisconnected: {
    'weir_bus_connected{instance="a"}': "0",
    'weir_cluster_members{instance="a",state="dead"}': "1",
    'weir_cluster_synced{instance="a"}': "0",
    'weir_cluster_isolated{instance="a"}': "1",
    'weir_cluster_peer_agrees{instance="a",peer="b"}': "0",
    'weir_policies_writable{instance="a"}': "0",
    'weir_cluster_leader{instance="a"}': "0",
  },
};

/** Faults that fire two alerts. */
const WITH_OTHERS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "WeirControlPlaneDown WeirReplicaDown": {
    'up{job="weir",instance="a"}': "0",
    'up{job="weir",instance="b"}': "0",
  },
};

function promtool(...args: string[]): string {
  const { status, stdout, stderr } = spawnSync(findPrometheus("promtool") ?? "promtool", args, {
    encoding: "utf8",
  });
  return status === 0 ? "" : `${stdout}${stderr}`;
}

function unitTest(name: string, fault: Readonly<Record<string, string>>): object {
  const firing = name.split(" ").filter((alert) => alert !== "");
  return {
    name: name || "healthy",
    interval: "1m",
    input_series: Object.entries({ ...HEALTHY, ...fault }).map(([series, text]) => ({
      series,
      values: values(text),
    })),
    promql_expr_test: [
      {
        expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: `${MINUTES - 1}m`,
        exp_samples: firing.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
      },
    ],
  };
}

test("every alert says how urgent it is, what happened and what to do, and has a fault here", () => {
  for (const { alert, labels, annotations } of RULES) {
    expect(["critical", "warning"], alert).toContain(labels.severity);
    expect(annotations.summary.length, alert).toBeGreaterThan(20);
    expect(annotations.description, alert).toMatch(/\.$/);
  }
  const tried = Object.keys({ ...FAULTS, ...WITH_OTHERS }).flatMap((name) => name.split(" "));
  expect([...new Set(tried)].sort()).toEqual(RULES.map(({ alert }) => alert).sort());
});

describe.skipIf(findPrometheus("promtool") === undefined)("promtool", () => {
  test("accepts the rules", () => {
    expect(promtool("check", "rules", ALERTS)).toBe("");
  });

  test("sees every fault fire its alert, and a healthy cluster none", () => {
    const faults = [{ "": {} }, FAULTS, WITH_CONSEQUENCES, WITH_OTHERS].flatMap(Object.entries);
    const path = join(scratchFolder(), "faults.yml");
    const tests = faults.map(([name, fault]) => unitTest(name, fault));
    // JSON is YAML.
    writeFileSync(path, JSON.stringify({ rule_files: [ALERTS], evaluation_interval: "1m", tests }));
    expect(promtool("test", "rules", path)).toBe("");
  });
});
