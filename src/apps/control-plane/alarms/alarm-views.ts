import { MetricsText } from "../../../core/model/metrics-text.ts";
import type { Alarms } from "./alarms.ts";
import { ALARM_RULES } from "./core/alarm-rules.ts";

/** What operators see of the alarms. */
export type AlarmViews = Pick<Alarms, "alarms" | "channels" | "isSending">;

/** For Prometheus: what is wrong now, and whether people can be told. */
export function alarmMetrics({ alarms, channels }: AlarmViews): string {
  const text = new MetricsText();
  text.gauge(
    "weir_alarms",
    "Present alarms by rule; every replica counts those of the whole mesh.",
    ALARM_RULES.map(({ id: rule, severity }) => ({
      labels: { rule, severity },
      value: alarms.filter((alarm) => alarm.rule === rule).length,
    })),
  );
  text.counter(
    "weir_alarm_messages_total",
    "Attempts of this replica to tell people, by channel and outcome.",
    channels.flatMap(({ name: channel, sentCount, failedCount }) => [
      { labels: { channel, outcome: "sent" }, value: sentCount },
      { labels: { channel, outcome: "failed" }, value: failedCount },
    ]),
  );
  return text.toString();
}

/** The body of `/alarms`. */
export function alarmsPage({ alarms, channels, isSending }: AlarmViews): object {
  return {
    isSending,
    alarms,
    channels: channels.map(({ name, sentCount, failedCount, problem }) => {
      return { name, sentCount, failedCount, problem };
    }),
  };
}
