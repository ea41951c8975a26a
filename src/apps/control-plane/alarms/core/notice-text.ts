import { formatCountOf } from "../../../../shared/core/counted.ts";
import type { Alarm, AlarmNotice } from "./alarm.ts";

/** Characters with which an agent id could forge a line in a message: controls, line separators and bidirectional marks. */
const NOT_TEXT = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu;

/** Sanitizes user-supplied text for use within a single line. */
export function sanitizeLine(text: string): string {
  return text.replace(NOT_TEXT, " ").toWellFormed();
}

/** Formats a title such as `[weir] 2 alarms, 1 resolved: service-errors orders, ...`. */
export function noticeTitle({ cluster, started, resolved }: AlarmNotice): string {
  const counts = [
    started.length === 0 ? "" : formatCountOf(started.length, "alarm"),
    resolved.length === 0 ? "" : `${resolved.length} resolved`,
  ].filter((count) => count !== "");
  const [first] = [...started, ...resolved];
  const more = started.length + resolved.length > 1 ? ", ..." : "";
  const name = first === undefined ? "" : `: ${first.rule} ${first.subject}${more}`;
  return sanitizeLine(`[${cluster}] ${counts.join(", ")}${name}`);
}

/** @param isBrief if true, only each rule's first alarm is described in full; the other alarms are only named */
export function noticeText({ started, resolved, ongoing }: AlarmNotice, isBrief = false): string {
  const groups = (alarms: readonly Alarm[]) =>
    isBrief ? byRule(alarms) : alarms.map((one): Group => [one]);
  const blocks = [
    ...groups(started).map(alarmLines),
    ...groups(resolved).map((group) => [`RESOLVED ${namesOf(group)}`]),
  ];
  if (ongoing.length > 0)
    blocks.push([`Still firing: ${formatCountOf(ongoing.length, "earlier alarm")}.`]);
  return blocks.map((lines) => lines.map(sanitizeLine).join("\n")).join("\n\n");
}

/** Formats a one-line text for SMS. A single alarm is described in full, and multiple alarms are only named. */
export function shortNoticeText({ started, resolved }: AlarmNotice): string {
  const [first, second] = [...started, ...resolved];
  if (first === undefined) return "";
  if (second === undefined)
    return sanitizeLine(`${first.subject}: ${started.length > 0 ? first.what : "resolved."}`);
  const ended = byRule(resolved).map((group) => `resolved ${namesOf(group)}`);
  return sanitizeLine([...byRule(started).map(namesOf), ...ended].join("; "));
}

/** Alarms of one rule. */
type Group = readonly [Alarm, ...Alarm[]];

function byRule(alarms: readonly Alarm[]): Group[] {
  return [...Map.groupBy(alarms, ({ rule }) => rule).values()] as unknown as Group[];
}

function namesOf(group: Group): string {
  return `${group[0].rule}: ${group.map(({ subject }) => subject).join(", ")}`;
}

function alarmLines([{ severity, rule, subject, what, why, fix }, ...others]: Group): string[] {
  const lines = [`${severity.toUpperCase()} ${rule}: ${subject}`, `${what} ${why}`, `> ${fix}`];
  return others.length === 0
    ? lines
    : [...lines, `Also: ${others.map((one) => one.subject).join(", ")}`];
}
