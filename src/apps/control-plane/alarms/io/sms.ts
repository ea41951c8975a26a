import type { AlarmNotice } from "../core/alarm.ts";
import { sanitizeLine, shortNoticeText } from "../core/notice-text.ts";

/** The maximum length of one SMS. Longer texts are sent as several messages. */
const MAX_LENGTH = 140;

export function fitsSms(notice: AlarmNotice): boolean {
  return shortNoticeText(notice).length <= MAX_LENGTH;
}

/** Fills in `{text}`, `{status}`, `{rule}`, `{subject}` and `{secret}`, escaped for JSON or for a form. */
export function smsBody(
  template: string,
  contentType: string,
  notice: AlarmNotice,
  secret: string,
): string {
  const [first] = [...notice.started, ...notice.resolved];
  const values: Readonly<Record<string, string>> = {
    text: shortNoticeText(notice).slice(0, MAX_LENGTH).toWellFormed(),
    status: notice.started.length > 0 ? "firing" : "resolved",
    rule: first?.rule ?? "",
    subject: sanitizeLine(first?.subject ?? ""),
    secret,
  };
  const written = contentType.includes("json")
    ? (value: string) => JSON.stringify(value).slice(1, -1)
    : encodeURIComponent;
  return template.replaceAll(/\{(\w+)\}/g, (whole, name: string) => {
    const value = Object.hasOwn(values, name) ? values[name] : undefined;
    return value === undefined ? whole : written(value);
  });
}
