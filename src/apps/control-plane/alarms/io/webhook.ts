import { hash64 } from "../../../../shared/core/hash.ts";
import type { Alarm, AlarmNotice } from "../core/alarm.ts";
import { alarmKey } from "../core/alarm.ts";

/** Alertmanager's `endsAt` value for an alert that is still firing. */
const NOT_ENDED = "0001-01-01T00:00:00Z";

/** Builds an Alertmanager webhook body (version 4). Like Alertmanager, it includes alarms that were already sent. */
export function alertmanagerBody({ cluster, wallMs, ...notice }: AlarmNotice): string {
  const { started, resolved, ongoing, replaced = [] } = notice;
  const alertOf = (alarm: Alarm, endedAtMs?: number) => ({
    status: endedAtMs === undefined ? "firing" : "resolved",
    labels: labelsOf(alarm, cluster),
    annotations: { summary: alarm.what, description: alarm.why, runbook: alarm.fix },
    startsAt: new Date(alarm.startedAtMs).toISOString(),
    endsAt: endedAtMs === undefined ? NOT_ENDED : new Date(endedAtMs).toISOString(),
    generatorURL: "",
    fingerprint: hash64(`${cluster} ${alarmKey(alarm)}`)
      .toString(16)
      .padStart(16, "0"),
  });
  const firing = [...started, ...ongoing].map((alarm) => alertOf(alarm));
  const ended = (alarms: readonly Alarm[]) => alarms.map((alarm) => alertOf(alarm, wallMs));
  // A replaced alarm comes first, so that a receiver which only compares fingerprints is left with a firing alert.
  const alerts = [...ended(replaced), ...firing, ...ended(resolved)];
  return JSON.stringify({
    version: "4",
    groupKey: `{}:{cluster="${cluster}"}`,
    truncatedAlerts: 0,
    status: firing.length > 0 ? "firing" : "resolved",
    receiver: "weir",
    groupLabels: { cluster },
    commonLabels: commonEntries(alerts.map(({ labels }) => labels)),
    commonAnnotations: commonEntries(alerts.map(({ annotations }) => annotations)),
    externalURL: "",
    alerts,
  });
}

function labelsOf({ rule, severity, subject }: Alarm, cluster: string) {
  return { alertname: rule, severity, subject, cluster };
}

/** Returns the entries that have the same value in all records. */
function commonEntries(records: readonly Record<string, string>[]): Record<string, string> {
  const entries = Object.entries(records[0] ?? {});
  return Object.fromEntries(
    entries.filter(([name, value]) => records.every((one) => one[name] === value)),
  );
}
