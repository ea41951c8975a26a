import type { AlarmNotice } from "../core/alarm.ts";
import { noticeText, noticeTitle } from "../core/notice-text.ts";

/** What a chat service requires of a message's text. */
export interface ChatFormat {
  /** The size at which the escaped text is truncated. Truncation appends four more bytes. */
  readonly maxBytes: number;
  /** Neutralizes the characters with which a name could forge a link or a mention. */
  escape(text: string): string;
}

export function fitsChatMessage(notice: AlarmNotice, format: ChatFormat): boolean {
  return Buffer.byteLength(escapedText(notice, format, true)) <= format.maxBytes;
}

/** Returns the full text if it fits, and otherwise the brief text, which is truncated if necessary. */
export function chatText(notice: AlarmNotice, format: ChatFormat): string {
  const full = escapedText(notice, format, false);
  if (Buffer.byteLength(full) <= format.maxBytes) return full;
  const brief = Buffer.from(escapedText(notice, format, true));
  if (brief.length <= format.maxBytes) return brief.toString();
  // Removes the remains of a multi-byte character or an HTML entity that was cut.
  return `${brief.toString("utf8", 0, format.maxBytes).replace(/(\uFFFD|&[a-z]{0,3})$/, "")} ...`;
}

function escapedText(notice: AlarmNotice, format: ChatFormat, isBrief: boolean): string {
  return format.escape(`${noticeTitle(notice)}\n\n${noticeText(notice, isBrief)}`);
}
