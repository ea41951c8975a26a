import { createHmac } from "node:crypto";
import type { AlarmNotice } from "../core/alarm.ts";
import { type ChatFormat, chatText, fitsChatMessage } from "./chat-text.ts";

const BOT: ChatFormat = {
  // Stays below WeCom's message limit of 2,048 bytes. A Chinese character needs three bytes.
  maxBytes: 2_000,
  // WeCom parses `<a href>` and `<@name>` even in plain text.
  escape: (text) => text.replaceAll("<", "‹"),
};

export function fitsChatBotMessage(notice: AlarmNotice): boolean {
  return fitsChatMessage(notice, BOT);
}

export function chatBotRequestBody(notice: AlarmNotice): string {
  return JSON.stringify({ msgtype: "text", text: { content: chatText(notice, BOT) } });
}

/** Adds DingTalk's signature to the URL. The signature is valid for an hour around `wallMs`. */
export function signedDingtalkUrl(url: string, secret: string, wallMs: number): string {
  const sign = createHmac("sha256", secret).update(`${wallMs}\n${secret}`).digest("base64");
  const signed = new URL(url);
  signed.searchParams.set("timestamp", String(wallMs));
  signed.searchParams.set("sign", sign);
  return signed.href;
}
