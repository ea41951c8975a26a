import { ALARM_RULES } from "../../control-plane/alarms/core/alarm-rules.ts";
import { type Rule, sentence } from "./rule.ts";

/** Only the control plane has the figures and the operators' limits for these. */
const OF_TRAFFIC = ["service-errors", "service-slow"];

/** A check reports a problem at once, without the time that an alarm waits. */
export const TRAFFIC_AND_ALARM_RULES: readonly Rule[] = [
  ...ALARM_RULES.filter(({ id }) => OF_TRAFFIC.includes(id)).map(
    ({ id, severity, title, why }): Rule => ({
      ...{ id, severity, title, why },
      find: ({ alarms }) =>
        alarms?.alarms
          .filter(({ rule, isPresent }) => rule === id && isPresent)
          .map(({ subject, what, fix }) => ({ subject, what, fix })),
    }),
  ),
  {
    id: "alarms-not-delivered",
    severity: "warning",
    title: "A channel does not accept notifications",
    why: "Alarms do not reach the people behind it.",
    find: ({ alarms }) =>
      alarms?.channels
        .filter(({ problem }) => problem !== "" && alarms.isSending)
        .map(({ name, problem }) => ({
          subject: `channel ${name}`,
          what: sentence(`the last attempt failed: ${problem}`),
          fix: "weir alarms test ALARMS_FILE    # on the machine of this replica",
        })),
  },
];
