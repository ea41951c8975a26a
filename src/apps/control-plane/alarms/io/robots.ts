import { createHmac } from "node:crypto";
import type { AlarmNotice } from "../core/alarm.ts";
import { noticeText, noticeTitle } from "../core/notice-text.ts";

/** Stays below WeCom's message limit of 2,048 bytes. A Chinese character needs three bytes. */
const MAX_BYTES = 2_000;

export function fitsChatBotMessage(notice: AlarmNotice): boolean {
  return Buffer.byteLength(robotText(notice, true)) <= MAX_BYTES;
}

/** Formats a bot message. Replaces `<`, because WeCom parses `<a href>` and `<@name>` even in plain text. */
function robotText(notice: AlarmNotice, isBrief: boolean): string {
  return `${noticeTitle(notice)}\n\n${noticeText(notice, isBrief)}`.replaceAll("<", "‹");
}

export function chatBotRequestBody(notice: AlarmNotice): string {
  const full = robotText(notice, false);
  const text = Buffer.byteLength(full) <= MAX_BYTES ? full : robotText(notice, true);
  return JSON.stringify({ msgtype: "text", text: { content: shortened(text) } });
}

/** Adds DingTalk's signature to the URL. The signature is valid for an hour around `wallMs`. */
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
  // Removes the replacement character that results from cutting a multi-byte character.
  return `${bytes
    .subarray(0, MAX_BYTES)
    .toString("utf8")
    .replace(/\uFFFD$/, "")} ...`;
}
