import type { AlarmNotice } from "../core/alarm.ts";
import { type ChatFormat, chatText, fitsChatMessage } from "./chat-text.ts";

const SLACK: ChatFormat = {
  // Slack recommends at most 4,000 characters for a message.
  maxBytes: 3_900,
  // Slack decodes only these three entities. Unescaped, `<!channel>` would notify everyone.
  escape: (text) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;"),
};

export function fitsSlackMessage(notice: AlarmNotice): boolean {
  return fitsChatMessage(notice, SLACK);
}

/** Builds the body for an incoming webhook. Markup and link previews are off, so that names and commands stay text. */
export function slackBody(notice: AlarmNotice): string {
  const text = chatText(notice, SLACK);
  return JSON.stringify({ text, mrkdwn: false, unfurl_links: false, unfurl_media: false });
}
