import { createHmac } from "node:crypto";
import type { AlarmNotice } from "../core/alarm.ts";
import { noticeText, noticeTitle } from "../core/notice-text.ts";

/** WeCom's limit is 2,048 bytes, and a Chinese character has three. */
const MAX_BYTES = 2_000;

export function fitsRobot(notice: AlarmNotice): boolean {
  return Buffer.byteLength(robotText(notice, true)) <= MAX_BYTES;
}

/** WeCom reads `<a href>` as a link and `<@name>` as a mention, even in a text message. */
function robotText(notice: AlarmNotice, isBrief: boolean): string {
  return `${noticeTitle(notice)}\n\n${noticeText(notice, isBrief)}`.replaceAll("<", "‹");
}

/** A text message, as the robots of DingTalk and of WeCom take it. */
export function robotBody(notice: AlarmNotice): string {
  const full = robotText(notice, false);
  const text = Buffer.byteLength(full) <= MAX_BYTES ? full : robotText(notice, true);
  return JSON.stringify({ msgtype: "text", text: { content: shortened(text) } });
}

/** DingTalk's signature of a request. Valid for an hour around `wallMs`. */
export function signedDingtalkUrl(url: string, secret: string, wallMs: number): string {
  const sign = createHmac("sha256", secret).update(`${wallMs}\n${secret}`).digest("base64");
  const signed = new URL(url);
  signed.searchParams.set("timestamp", String(wallMs));
  signed.searchParams.set("sign", sign);
  return signed.href;
}

function shortened(text: string): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= MAX_BYTES) return text;
  // A character that is cut in two becomes a replacement character.
  return `${bytes
    .subarray(0, MAX_BYTES)
    .toString("utf8")
    .replace(/\uFFFD$/, "")} ...`;
}
