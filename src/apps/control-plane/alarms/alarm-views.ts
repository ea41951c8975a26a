import type { AdminPages } from "../../../api/admin-pages.ts";
import type { AlarmReport } from "../../../api/alarms.ts";
import type { Diagnosis, DiagnosisQuestion } from "../../../api/finding.ts";
import { isServiceAlarm, PROBLEM_ENDED } from "../../../diagnosis/rule.ts";
import { type MetricFamily, MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import { DEFAULT_NAMESPACE, isName } from "../../../shared/core/names.ts";
import { ALARM_RULES } from "./alarm-rules.ts";
import type { ChannelNotifier } from "./channel-notifier.ts";
import { type Alarm, alarmKey } from "./core/alarm.ts";
import type { TrackedProblem } from "./core/alarm-tracker.ts";

export interface AlarmsReadModel {
  readonly alarms: readonly Alarm[];
  readonly problems: readonly TrackedProblem[];
  readonly channels: readonly ChannelNotifier[];
  readonly isSending: boolean;
  diagnose(question?: DiagnosisQuestion): Promise<Diagnosis>;
}

function alarmMetrics({ alarms, problems, channels }: AlarmsReadModel): MetricFamily[] {
  const text = new MetricsBuilder();
  text.gauge(
    "weir_alarms",
    "Active alarms by rule. Every replica counts the alarms of the whole mesh.",
    ALARM_RULES.flatMap(({ id: rule, severity: usual }) => {
      // The alarm of a cause is raised to the severity of its effects.
      const severities = alarms.flatMap((alarm) => (alarm.rule === rule ? alarm.severity : []));
      return Array.from(new Set([usual, ...severities]), (severity) => ({
        labels: { rule, severity },
        value: severities.filter((one) => one === severity).length,
      }));
    }),
  );
  text.gauge(
    "weir_service_alarm_ratio",
    "One series for each active alarm about a service, with the operation and cause that the alarm names first. The value is the affected share of the service's whole traffic, or 1 if the rule measures no share.",
    problems
      .filter(({ rule, isFiring }) => isFiring && isServiceAlarm(rule))
      .map(({ rule, subject, evidence }) => {
        const { share = 1, operation = "", cause = "" } = evidence ?? {};
        const service = isName(subject) ? `${DEFAULT_NAMESPACE}/${subject}` : subject;
        return { labels: { rule, service, operation, cause }, value: share };
      }),
  );
  text.counter(
    "weir_alarm_messages_total",
    "Attempts by this replica to send alarm notifications, by channel and outcome.",
    channelStates(channels).flatMap(({ name: channel, sentCount, failedCount }) => [
      { labels: { channel, outcome: "sent" }, value: sentCount },
      { labels: { channel, outcome: "failed" }, value: failedCount },
    ]),
  );
  text.counter(
    "weir_alarms_dropped_total",
    "Alarms that were resolved before this replica could deliver them, by channel. Each email recipient counts separately.",
    Array.from(
      Map.groupBy(channels, ({ name }) => name),
      ([channel, parts]) => ({
        labels: { channel },
        value: parts.reduce((sum, { droppedCount }) => sum + droppedCount, 0),
      }),
    ),
  );
  return text.families;
}

function alarmsPage({
  alarms,
  problems,
  channels,
  isSending,
}: AlarmsReadModel): AdminPages["alarms"] {
  const latest = new Map(problems.map((problem) => [alarmKey(problem), problem]));
  const shown = alarms.map(({ operations: _, ...alarm }) => {
    const {
      what = alarm.what,
      isPresent = true,
      evidence,
      causedBy,
      affects,
    } = latest.get(alarmKey(alarm)) ?? {};
    return {
      ...alarm,
      what: isPresent ? what : PROBLEM_ENDED,
      isPresent,
      evidence,
      causedBy,
      affects,
    };
  });
  const pending = problems.flatMap(({ isFiring, ...problem }) =>
    !isFiring && problem.isPresent ? problem : [],
  );
  return { isSending, alarms: shown, pending, channels: channelStates(channels) };
}

/** Keeps the response within gRPC's message size limit. */
const MAX_REPORTED = 10_000;

export function buildAlarmReport({
  problems,
  channels,
  isSending,
}: Omit<AlarmsReadModel, "alarms" | "diagnose">): AlarmReport {
  const errorsFirst = problems.toSorted((a, b) => a.severity.localeCompare(b.severity));
  return {
    isSending,
    alarms: errorsFirst
      .slice(0, MAX_REPORTED)
      .map(({ evidence: _, causedBy: __, affects: ___, ...alarm }) => alarm),
    channels: channelStates(channels),
  };
}

/** Returns the state of each channel, with counts summed over the channel's recipients. */
function channelStates(channels: AlarmsReadModel["channels"]): AlarmReport["channels"] {
  return Array.from(
    Map.groupBy(channels, ({ name }) => name),
    ([name, parts]) => ({
      name,
      sentCount: parts.reduce((sum, { sentCount }) => sum + sentCount, 0),
      failedCount: parts.reduce((sum, { failedCount }) => sum + failedCount, 0),
      problem: [...new Set(parts.map(({ problem }) => problem))].filter(Boolean).join("; "),
    }),
  );
}

export function alarmPages(alarms: AlarmsReadModel) {
  return {
    metrics: () => alarmMetrics(alarms),
    page: () => alarmsPage(alarms),
    diagnose: (question?: DiagnosisQuestion) => alarms.diagnose(question),
    report: () => buildAlarmReport(alarms),
  };
}
