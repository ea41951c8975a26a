import type { AlarmReport, ReportedAlarm } from "../../../src/api/alarms.ts";
import { NO_STREAK } from "../../../src/telemetry/core/health/streak.ts";
import { NO_CALLS } from "../../../src/telemetry/core/health/traffic-breakdown.ts";
import type { CheckFaultCase, FactsChange } from "./changes.ts";

export function anAlarm(of: Partial<ReportedAlarm> = {}): ReportedAlarm {
  const text = { subject: "orders", what: "40 % failed.", why: "", fix: "weir endpoints orders" };
  return {
    rule: "service-errors",
    severity: "error",
    ...text,
    isFiring: false,
    isPresent: true,
    ...of,
  };
}

export function withAlarms(of: Partial<AlarmReport>): FactsChange {
  return (well) => ({ ...well, alarms: { alarms: [], channels: [], isSending: true, ...of } });
}

export const ALARM_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "service-errors",
    change: withAlarms({ alarms: [anAlarm()] }),
    says: /40 %/,
    mends: /weir endpoints/,
  },
  {
    id: "service-slow",
    change: withAlarms({
      alarms: [
        anAlarm({ rule: "service-slow", severity: "warning", what: "3 s.", isFiring: true }),
      ],
    }),
    says: /3 s/,
    mends: /weir endpoints/,
  },
  ...[
    "service-route-fails",
    "service-refused",
    "service-abandoned",
    "service-drops-connections",
    "service-unknown",
    "machine-failing",
    "network-path-failing",
    "instance-failing",
    "dependency-failing",
    "ca-expires-soon",
    "token-expires-soon",
    "certificate-not-renewed",
    "rollout-rolled-back",
    "rollout-stalled",
    "gateway-certificate-expires",
    "gateway-certificate-unusable",
    "route-guard-bypassed",
  ].map((id) => ({
    id,
    change: withAlarms({
      alarms: [anAlarm({ rule: id, what: "As reported.", fix: "weir ca status" })],
    }),
    says: /As reported/,
    mends: /weir ca status/,
  })),
  {
    id: "some-requests-fail",
    change: (well) => {
      const calls = { ...NO_CALLS, errors: { ...NO_STREAK, bad: 1, total: 50, weight: 1 } };
      const quiet = { isDown: false, hasBrokenRoute: false, isTcp: false, ageMs: 0, incidents: {} };
      const service = { ...quiet, name: "orders", calls, callers: [], instances: [], changes: [] };
      const verdict = { service, cause: { subject: "orders" } };
      return {
        ...well,
        causes: { services: new Map([["orders", verdict]]), machines: [], paths: [] },
      };
    },
    says: /recent requests to orders failed/,
    mends: /weir stat orders/,
  },
  {
    id: "alarms-not-delivered",
    change: withAlarms({
      channels: [{ name: "sms", sentCount: 0, failedCount: 1, problem: "wrong key" }],
    }),
    says: /wrong key/,
    mends: /weir alarms test/,
  },
];
