import type { SettingsFile } from "../../../../shared/config/settings-file.ts";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import { readSecretFile } from "../../../../shared/tls/file-error.ts";
import type { AlarmChannel, SendResult } from "../alarm-channel.ts";
import type { AlarmNotice, AlarmSeverity } from "../core/alarm.ts";
import { type AlarmSettings, parseAlarmSettings } from "../settings.ts";
import { MailSender, type MailServer } from "./email.ts";
import { parseChatBotError, postNotification } from "./post.ts";
import { chatBotRequestBody, fitsChatBotMessage, signedDingtalkUrl } from "./robots.ts";
import { fitsSlackMessage, slackBody } from "./slack.ts";
import { fitsSms, smsBody } from "./sms.ts";
import { alertmanagerBody } from "./webhook.ts";

type Send = AlarmChannel["send"];

/**
 * Secrets are read for each message, so that they can be rotated.
 * @throws MeshError INVALID_ARGUMENT if a secret file cannot be read
 */
export function createAlarmChannels(settings: AlarmSettings): AlarmChannel[] {
  const { webhook, email, slack, dingtalk, wecom, sms } = settings;
  return [
    ...channelOf("webhook", webhook, ({ url, tokenFile }) => {
      const token = secretIn(tokenFile);
      return (notice, signal) => {
        const secret = token();
        const authorization = secret && `Bearer ${secret}`;
        return withoutResponseText(
          postNotification({ url, body: alertmanagerBody(notice), authorization, secret, signal }),
        );
      };
    }),
    ...(email === undefined ? [] : mailChannels(email)),
    ...channelOf(
      "slack",
      slack,
      ({ url }) =>
        (notice, signal) =>
          withoutResponseText(postNotification({ url, body: slackBody(notice), signal })),
    ),
    ...channelOf("dingtalk", dingtalk, ({ url, secretFile }) => {
      const secret = secretIn(secretFile);
      return (notice, signal) => {
        const key = secret();
        const signed = key === undefined ? url : signedDingtalkUrl(url, key, notice.wallMs);
        return postToRobot(signed, notice, signal);
      };
    }),
    ...channelOf(
      "wecom",
      wecom,
      ({ url }) =>
        (notice, signal) =>
          postToRobot(url, notice, signal),
    ),
    ...channelOf("sms", sms, openSms),
  ];
}

function mailChannels(email: NonNullable<AlarmSettings["email"]>): AlarmChannel[] {
  const { from, to, passwordFile, ca, ...server } = email;
  const [password, authority] = [secretIn(passwordFile), secretIn(ca)];
  const serverNow = (): MailServer => ({ ...server, password: password(), ca: authority() });
  const sender = new MailSender(serverNow, { from, to });
  return to.flatMap((recipient) => {
    const send: Send = (notice, signal) => sender.send(recipient, notice, signal);
    const channels = channelOf("email", email, () => send);
    return channels.map((channel) => (to.length > 1 ? { ...channel, recipient } : channel));
  });
}

function openSms({
  url,
  body,
  contentType,
  authorization,
  secretFile,
  success,
}: NonNullable<AlarmSettings["sms"]>): Send {
  const secretNow = secretIn(secretFile);
  const lacksSuccess = (response: string): string =>
    response.includes(success ?? "")
      ? ""
      : `the response lacks the text of \`success\`: ${response}`;
  return (notice, signal) => {
    const secret = secretNow() ?? "";
    return postNotification({
      url,
      contentType,
      secret,
      signal,
      body: smsBody(body, contentType, notice, secret),
      authorization: authorization?.replaceAll("{secret}", () => secret),
      problemIn: success === undefined ? undefined : lacksSuccess,
    });
  };
}

const FITS: Readonly<Record<string, (notice: AlarmNotice) => boolean>> = {
  slack: fitsSlackMessage,
  dingtalk: fitsChatBotMessage,
  wecom: fitsChatBotMessage,
  sms: fitsSms,
};

/** Sends a test message over each channel. @throws MeshError INVALID_ARGUMENT when the file cannot be used */
export async function sendTestAlarm(
  file: SettingsFile,
  cluster: string,
): Promise<Map<string, SendResult>> {
  const alarm = {
    rule: "test",
    subject: "alarms",
    severity: "error" as const,
    what: "This is a test.",
    why: "Weir can deliver alarms through this channel.",
    fix: "nothing",
    startedAtMs: Date.now(),
  };
  const notice = {
    cluster,
    wallMs: Date.now(),
    started: [alarm],
    resolved: [],
    ongoing: [],
  };
  const channels = createAlarmChannels(parseAlarmSettings(file));
  const results = Array.from(
    Map.groupBy(channels, ({ name }) => name),
    async ([name, recipients]) => {
      const all = await Promise.all(recipients.map(({ send }) => send(notice)));
      const problems = new Set(all.flatMap((one) => (one.isSent ? [] : one.problem)));
      const failure = { isSent: false, problem: [...problems].join("; ") } as const;
      return [name, problems.size > 0 ? failure : (all[0] ?? failure)] as const;
    },
  );
  return new Map<string, SendResult>(await Promise.all(results));
}

function channelOf<Settings extends { readonly severity: AlarmSeverity }>(
  name: string,
  settings: Settings | undefined,
  open: (settings: Settings) => Send,
): AlarmChannel[] {
  if (settings === undefined) return [];
  const send = open(settings);
  const { severity } = settings;
  const fits = FITS[name];
  return [{ name, severity, ...(fits && { fits }), send: withoutThrowing(send) }];
}

function withoutThrowing(send: Send): Send {
  return async (notice, signal) => {
    try {
      return await send(notice, signal);
    } catch (error) {
      return { isSent: false, problem: errorMessage(error) };
    }
  };
}

/** Returns a function that reads the secret file. Also reads the file once immediately, to fail early. */
function secretIn(path: string | undefined): () => string | undefined {
  const read = () => (path === undefined ? undefined : readSecretFile(path).trim());
  read();
  return read;
}

function postToRobot(url: string, notice: AlarmNotice, signal?: AbortSignal): Promise<SendResult> {
  return withoutResponseText(
    postNotification({
      url,
      body: chatBotRequestBody(notice),
      problemIn: parseChatBotError,
      signal,
    }),
  );
}

/** Drops the response text from a successful result. Used for receivers whose errors Weir can recognize. */
async function withoutResponseText(sending: Promise<SendResult>): Promise<SendResult> {
  const result = await sending;
  return result.isSent ? { isSent: true } : result;
}
