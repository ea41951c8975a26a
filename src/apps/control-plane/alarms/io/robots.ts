import { createHmac } from "node:crypto";

/** WeCom's limit is 2,048 bytes, and a Chinese character has three. */
const MAX_BYTES = 2_000;

/** A text message, as the robots of DingTalk and of WeCom take it. */
export function robotBody(text: string): string {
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
