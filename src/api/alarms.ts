import * as wire from "../gen/weir/v1/admin.ts";
import { enumShape, flag, list, message, type ValueOf } from "../shared/wire/shape.ts";

export const ALARM_REPORT_CODEC = message<wire.ListAlarmsResponse>()({
  alarms: list(
    message<wire.Alarm>()({
      severity: enumShape(wire.AlarmSeverity, "ALARM_SEVERITY", "warning"),
      firing: flag,
      present: flag,
    }),
  ),
  channels: list(message<wire.AlarmChannel>()({})),
  sending: flag,
});

export type AlarmReport = ValueOf<typeof ALARM_REPORT_CODEC>;

export type ReportedAlarm = AlarmReport["alarms"][number];
