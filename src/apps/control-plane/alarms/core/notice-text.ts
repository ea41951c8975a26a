import type { Alarm, AlarmNotice } from "./alarm.ts";

/** Robots refuse long messages, and people do not read them. */
const MAX_TOLD = 10;

/** `[weir] 2 alarms, 1 resolved: service-errors orders, ...` */
export function noticeTitle({ cluster, started, resolved }: AlarmNotice): string {
  const counts = [
    started.length === 0 ? "" : counted(started.length, "alarm"),
    resolved.length === 0 ? "" : `${resolved.length} resolved`,
  ].filter((count) => count !== "");
  const [first] = [...started, ...resolved];
  const more = started.length + resolved.length > 1 ? ", ..." : "";
  const name = first === undefined ? "" : `: ${first.rule} ${first.subject}${more}`;
  return `[${cluster}] ${counts.join(", ")}${name}`;
}

/** The whole notice for people: what happened, why it matters and what to do. */
export function noticeText(notice: AlarmNotice): string {
  const { started, resolved, ongoing } = notice;
  const blocks = [
    ...atMost(started, alarmText),
    ...atMost(resolved, ({ rule, subject }) => `RESOLVED ${rule}: ${subject}`),
  ];
  if (ongoing.length > 0) blocks.push(`Still there: ${counted(ongoing.length, "earlier alarm")}.`);
  return blocks.join("\n\n");
}

/** One sentence, for SMS. */
export function shortText({ started, resolved }: AlarmNotice): string {
  const [first] = [...started, ...resolved];
  if (first === undefined) return "";
  const rest = started.length + resolved.length - 1;
  const more = rest > 0 ? ` And ${rest} more.` : "";
  const what = started.length > 0 ? first.what : "resolved.";
  return `${first.subject}: ${what}${more}`;
}

function alarmText({ severity, rule, subject, what, why, fix }: Alarm): string {
  return `${severity.toUpperCase()} ${rule}: ${subject}\n${what} ${why}\n> ${fix}`;
}

function atMost(alarms: readonly Alarm[], text: (alarm: Alarm) => string): string[] {
  const rest = alarms.length - MAX_TOLD;
  const told = alarms.slice(0, MAX_TOLD).map(text);
  return rest > 0 ? [...told, `... and ${rest} more`] : told;
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
