import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { CAUSE_RULES } from "../../../src/diagnosis/cause-rules.ts";
import { TRAFFIC_RULES } from "../../../src/diagnosis/traffic-rules.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import {
  dashboardsIn,
  substituteGrafanaVariables,
} from "../../support/telemetry/grafana-dashboards.ts";
import { findPrometheus } from "../../support/third-party/prometheus.ts";

/** Checks packaging/prometheus/alerts.yml with promtool: each fault must fire its own alert and no other. */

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

/** The length of the test series, which exceeds the longest `for` duration of any alert. */
const MINUTES = 70;

/** Expands `text` to promtool's series notation: `VALUE` is constant, and `+STEP` grows by STEP each minute. */
function values(text: string): string {
  return text.startsWith("+") ? `0${text}x${MINUTES}` : `${text}+0x${MINUTES}`;
}

/** The metrics of a healthy cluster of two replicas, with a normal level of slow and failed requests. */
const HEALTHY: Readonly<Record<string, string>> = {
  'up{job="weir",instance="a"}': "1",
  'up{job="weir",instance="b"}': "1",
  'weir_service_requests_total{instance="a",service="s",code_class="success"}': "+600",
  // Failed attempts whose retries succeeded.
  'weir_service_requests_total{instance="a",service="s",code_class="failure"}': "+300",
  'weir_requests_total{instance="a",service="s",outcome="success"}': "+600",
  'weir_requests_total{instance="a",service="s",outcome="client_error"}': "+60",
  'weir_requests_total{instance="a",service="s",outcome="server_error"}': "+6",
  'weir_requests_total{instance="a",service="s",outcome="no_response"}': "+6",
  'weir_requests_total{instance="a",service="s",outcome="refused"}': "+6",
  'weir_requests_total{instance="a",service="s",outcome="abandoned"}': "+30",
  'weir_requests_refused_total{instance="a",service="s",by="access"}': "+6",
  'weir_service_connections_open{instance="a",service="s"}': "10",
  'weir_service_connections_closed_total{instance="a",service="s",reason="unanswered"}': "+60",
  'weir_service_connections_closed_total{instance="a",service="s",reason="dropped"}': "+2",
  'weir_rights_refused_total{instance="a"}': "+1",
  'weir_agent_certificate_expiry_timestamp_seconds{instance="c",id="x"}': "10000",
  'weir_agent_control_plane_connected{instance="c"}': "1",
  'weir_request_success_duration_seconds_bucket{instance="a",service="s",le="0.5"}': "+600",
  'weir_request_success_duration_seconds_bucket{instance="a",service="s",le="2.0"}': "+605",
  'weir_request_success_duration_seconds_bucket{instance="a",service="s",le="+Inf"}': "+605",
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
  // A fresh certificate of 160 hours.
  'weir_cert_start_timestamp_seconds{instance="b"}': "0",
  'weir_cert_expiry_timestamp_seconds{instance="b"}': "576000",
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
  'weir_alarms{instance="a",rule="service-slow"}': "0",
  'weir_watch_ack_seconds_bucket{instance="a",le="0.1"}': "+60",
  'weir_watch_ack_seconds_bucket{instance="a",le="5.0"}': "+60",
  'weir_watch_ack_seconds_bucket{instance="a",le="+Inf"}': "+60",
  'weir_watch_slow_closed_total{instance="a"}': "0",
};

function serviceAlarm(rule: string) {
  return {
    [`weir_alarms{instance="a",rule="${rule}",severity="error"}`]: "1",
    [`weir_service_alarm_ratio{instance="a",rule="${rule}",service="s"}`]: "0.3",
  };
}

/** Per alert, the series that must differ from the healthy cluster to fire it. */
const FAULTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  WeirServiceFailing: serviceAlarm("service-errors"),
  WeirRequestsRefused: serviceAlarm("service-refused"),
  WeirRequestsAbandoned: serviceAlarm("service-abandoned"),
  WeirConnectionsDropped: serviceAlarm("service-drops-connections"),
  WeirServiceUnknown: serviceAlarm("service-unknown"),
  WeirServiceSlow: serviceAlarm("service-slow"),
  WeirServiceEmpty: serviceAlarm("service-without-endpoints"),
  WeirRouteFailing: serviceAlarm("service-route-fails"),
  WeirServicePortClosed: serviceAlarm("service-port-closed"),
  WeirInstanceFailing: serviceAlarm("instance-failing"),
  WeirDependencyFailing: serviceAlarm("dependency-failing"),
  WeirMachineFailing: { 'weir_alarms{instance="a",rule="machine-failing"}': "1" },
  WeirNetworkPathFailing: { 'weir_alarms{instance="a",rule="network-path-failing"}': "1" },
  WeirRequestsUnrouted: { 'weir_agent_unrouted_total{instance="c"}': "+12" },
  WeirUpstreamClosed: { 'weir_agent_upstream_closed{instance="c",service="t"}': "1" },
  WeirRequestsInvalid: { 'weir_agent_rejected_total{instance="c"}': "+120" },
  WeirRolloutRolledBack: { 'weir_alarms{instance="a",rule="rollout-rolled-back"}': "1" },
  WeirRolloutStalled: { 'weir_alarms{instance="a",rule="rollout-stalled"}': "1" },
  WeirCaExpires: { 'weir_alarms{instance="a",rule="ca-expires-soon"}': "1" },
  WeirCertificateNotRenewed: { 'weir_alarms{instance="a",rule="certificate-not-renewed"}': "1" },
  WeirGatewayCertificateExpires: {
    'weir_alarms{instance="a",rule="gateway-certificate-expires"}': "1",
  },
  WeirGatewayCertificateUnusable: {
    'weir_alarms{instance="a",rule="gateway-certificate-unusable"}': "1",
  },
  WeirTokenExpires: { 'weir_alarms{instance="a",rule="token-expires-soon"}': "1" },
  WeirAgentCertificateExpires: { 'weir_agent_control_plane_connected{instance="c"}': "0" },
  WeirCallsRefused: { 'weir_rights_refused_total{instance="a"}': "+60" },
  WeirReplicaDown: { 'up{job="weir",instance="b"}': "0" },
  WeirReplicaSilent: { 'weir_cluster_members{instance="a",state="dead"}': "1" },
  WeirReplicaBehind: { 'weir_cluster_synced{instance="a"}': "0" },
  WeirReplicaIsolated: {
    'weir_cluster_isolated{instance="a"}': "1",
    'weir_cluster_synced{instance="a"}': "0",
  },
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

/** Faults that change several series, keyed by the only alert that should fire. */
const WITH_CONSEQUENCES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  WeirCertificateExpires: {
    'weir_cert_start_timestamp_seconds{instance="b"}': "-490000",
    'weir_cert_expiry_timestamp_seconds{instance="b"}': "86000",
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

/**
 * Builds a promtool test for Grafana's stat panels.
 * @param stats the expected values, by panel title
 */
function statsTest(series: Record<string, string>, stats: Record<string, number>): object {
  const panels = dashboardsIn().flatMap((one) => one.panels.filter(({ type }) => type === "stat"));
  return {
    interval: "1m",
    input_series: Object.entries({ "weir_build_info{}": "1", ...series }).map(([name, text]) => ({
      series: name.replace("{", '{job="weir",instance="a",'),
      values: values(text),
    })),
    promql_expr_test: Object.entries(stats).map(([name, value]) => ({
      expr: substituteGrafanaVariables(
        panels.find(({ title }) => title === name)?.targets[0]?.expr ?? "",
        "5m",
      ),
      eval_time: "10m",
      exp_samples: [{ labels: "{}", value }],
    })),
  };
}

test("every alert has a severity, a summary, a description and a test fault", () => {
  for (const { alert, labels, annotations } of RULES) {
    expect(["critical", "warning"], alert).toContain(labels.severity);
    expect(annotations.summary.length, alert).toBeGreaterThan(20);
    expect(annotations.description, alert).toMatch(/\.$/);
  }
  const tried = Object.keys({ ...FAULTS, ...WITH_OTHERS }).flatMap((name) => name.split(" "));
  expect([...new Set(tried)].sort()).toEqual(RULES.map(({ alert }) => alert).sort());
});

test("every alarm about traffic or about the cause of an incident has an alert", () => {
  const ids = [...TRAFFIC_RULES, ...CAUSE_RULES].flatMap(({ id, alarm }) => (alarm ? id : []));
  expect(ids).toContain("machine-failing");
  expect(ids.filter((id) => !RULES.some(({ expr }) => expr.includes(`rule="${id}"`)))).toEqual([]);
});

describe.skipIf(findPrometheus("promtool") === undefined)("promtool", () => {
  test("promtool accepts the alert rules", () => {
    expect(promtool("check", "rules", ALERTS)).toBe("");
  });

  test("every simulated fault fires its Prometheus alert, and a healthy cluster fires none", () => {
    const faults = [{ "": {} }, FAULTS, WITH_CONSEQUENCES, WITH_OTHERS].flatMap(Object.entries);
    const path = join(scratchFolder(), "faults.yml");
    const tests = faults.map(([name, fault]) => unitTest(name, fault));
    // JSON is valid YAML, so promtool can read it.
    writeFileSync(path, JSON.stringify({ rule_files: [ALERTS], evaluation_interval: "1m", tests }));
    expect(promtool("test", "rules", path)).toBe("");
  });

  test("a service alert keeps firing while the server restarts, and ends after its alarm", () => {
    const expr = 'count(ALERTS{alertname="WeirServiceFailing",alertstate="firing"})';
    const series = 'weir_service_alarm_ratio{rule="service-errors",service="s"}';
    const restart = {
      interval: "15s",
      input_series: [{ series, values: "1 1 stale _ 1 stale" }],
      promql_expr_test: [
        { expr, eval_time: "45s", exp_samples: [{ labels: "{}", value: 1 }] },
        { expr, eval_time: "3m", exp_samples: [] },
      ],
    };
    const path = join(scratchFolder(), "restart.yml");
    writeFileSync(
      path,
      JSON.stringify({ rule_files: [ALERTS], evaluation_interval: "15s", tests: [restart] }),
    );
    expect(promtool("test", "rules", path)).toBe("");
  });

  test("Grafana's stat panels count each request once, and show 0 when there is no data", () => {
    const busy = {
      'weir_service_instances{service="s",state="healthy"}': "2",
      'weir_registry_instances{state="healthy"}': "2",
      'weir_requests_total{service="s",outcome="success"}': "+240",
      'weir_requests_total{service="s",outcome="no_response"}': "+120",
      'weir_requests_total{service="s",outcome="refused"}': "+120",
      'weir_requests_total{service="edge",outcome="success"}': "+240",
    };
    const tests = [
      statsTest(busy, {
        Requests: 8,
        Failed: 0.25,
        Refused: 0.25,
        Abandoned: 0,
        "Healthy instances": 2,
      }),
      statsTest({}, { Requests: 0, Failed: 0, Refused: 0, Abandoned: 0, "Healthy instances": 0 }),
    ];
    const path = join(scratchFolder(), "figures.yml");
    writeFileSync(path, JSON.stringify({ evaluation_interval: "1m", tests }));
    expect(promtool("test", "rules", path)).toBe("");
  });
});
