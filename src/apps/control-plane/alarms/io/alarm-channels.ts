import type { SettingsFile } from "../../../../config/settings-file.ts";
import { readSecretFile } from "../../../../io/tls/file-error.ts";
import type { AlarmNotice, AlarmSeverity } from "../core/alarm.ts";
import { noticeText, noticeTitle } from "../core/notice-text.ts";
import type { AlarmChannel, SendResult } from "../ports/alarm-channel.ts";
import { type AlarmSettings, parseAlarmSettings } from "../settings.ts";
import { sendMail } from "./email.ts";
import { post, robotProblem } from "./post.ts";
import { robotBody, signedDingtalkUrl } from "./robots.ts";
import { smsBody } from "./sms.ts";
import { alertmanagerBody } from "./webhook.ts";

type Send = (notice: AlarmNotice) => Promise<SendResult>;

/**
 * The ways to reach people that the settings name. Secrets are read for each message, so that they can be replaced.
 * @throws MeshError INVALID_ARGUMENT when a secret's file cannot be read now
 */
export function alarmChannels(settings: AlarmSettings): AlarmChannel[] {
  const { webhook, email, dingtalk, wecom, sms } = settings;
  return [
    channelOf("webhook", webhook, ({ url, tokenFile }) => {
      const token = secretIn(tokenFile);
      return (notice) => {
        const authorization = tokenFile && `Bearer ${token()}`;
        return post({ url, body: alertmanagerBody(notice), authorization });
      };
    }),
    channelOf("email", email, ({ from, to, passwordFile, ca, ...server }) => {
      const [password, authority] = [secretIn(passwordFile), secretIn(ca)];
      return (notice) => {
        const secrets = { password: password(), ca: authority() };
        return sendMail({ ...server, ...secrets }, { from, to }, notice);
      };
    }),
    channelOf("dingtalk", dingtalk, ({ url, secretFile }) => {
      const secret = secretIn(secretFile);
      return (notice) => {
        const key = secret();
        const signed = key === undefined ? url : signedDingtalkUrl(url, key, notice.wallMs);
        return postToRobot(signed, notice);
      };
    }),
    channelOf(
      "wecom",
      wecom,
      ({ url }) =>
        (notice) =>
          postToRobot(url, notice),
    ),
    channelOf("sms", sms, ({ url, body, contentType, authorization, secretFile }) => {
      const secret = secretIn(secretFile);
      return (notice) => {
        const key = secret() ?? "";
        return post({
          ...{ url, contentType },
          body: smsBody(body, contentType, notice, key),
          authorization: authorization?.replaceAll("{secret}", key),
        });
      };
    }),
  ].flat();
}

/** Sends a test message over each channel. @throws MeshError INVALID_ARGUMENT when the file cannot be used */
export async function testAlarms(file: SettingsFile): Promise<Map<string, SendResult>> {
  const alarm = {
    rule: "test",
    subject: "alarms",
    severity: "error" as const,
    what: "This is a test.",
    why: "Alarms of Weir reach you this way.",
    fix: "nothing",
    startedAtMs: Date.now(),
  };
  const notice = {
    cluster: "weir",
    wallMs: Date.now(),
    started: [alarm],
    resolved: [],
    ongoing: [],
  };
  const channels = alarmChannels(parseAlarmSettings(file));
  const results = channels.map(async ({ name, send }) => [name, await send(notice)] as const);
  return new Map(await Promise.all(results));
}

function channelOf<Settings extends { readonly severity: AlarmSeverity }>(
  name: string,
  settings: Settings | undefined,
  open: (settings: Settings) => Send,
): AlarmChannel[] {
  if (settings === undefined) return [];
  const send = open(settings);
  const { severity } = settings;
  return [{ name, severity, send: (notice) => withoutThrowing(send, notice) }];
}

async function withoutThrowing(send: Send, notice: AlarmNotice): Promise<SendResult> {
  try {
    return await send(notice);
  } catch (error) {
    return { isSent: false, problem: error instanceof Error ? error.message : String(error) };
  }
}

/** Reads the file now, to find a wrong path at the start, and at each call. */
function secretIn(path: string | undefined): () => string | undefined {
  const read = () => (path === undefined ? undefined : readSecretFile(path).trim());
  read();
  return read;
}

function postToRobot(url: string, notice: AlarmNotice): Promise<SendResult> {
  const body = robotBody(`${noticeTitle(notice)}\n\n${noticeText(notice)}`);
  return post({ url, body, problemIn: robotProblem });
}
