import { z } from "zod";
import {
  addressWithExample,
  boundedDuration,
  flagField,
  wordsField,
} from "../../../shared/config/fields.ts";
import { parseSettings } from "../../../shared/config/parse-settings.ts";
import { filePathField } from "../../../shared/config/security-fields.ts";
import type { SettingsFile } from "../../../shared/config/settings-file.ts";
import { enumField } from "../../../shared/config/word-fields.ts";
import { ALARM_RULES } from "./alarm-rules.ts";
import type { RuleSettings } from "./core/alarm-tracker.ts";

/** The error message does not quote the URL, which often contains a token. */
const url = z.string().refine(isWebUrl, { error: "is not an address; write https://HOST/PATH" });

const mailbox = z.string().min(3, { error: "must be an email address, such as ops@example.com" });

/** The minimum severity that a channel sends. */
const severity = enumField(["warning", "error"]);

const MAX_MS = 86_400_000;
const time = boundedDuration({ minMs: 0, maxMs: MAX_MS });

const THRESHOLDS = {
  percent: z.number().min(0).max(100),
  above: time,
  days: z.number().min(0),
};

export const alarmSettingsSchema = z.object({
  /** How long the first alarm is delayed, so that related alarms are grouped into one message. */
  groupWait: time.default(10_000),
  /** An alarm ends when its problem was not found for this long. */
  resolveAfter: time.default(60_000),
  /** A webhook that receives Alertmanager's payload format. */
  webhook: z
    .strictObject({
      url,
      /** A file with the token to send as `Authorization: Bearer`. */
      tokenFile: filePathField.optional(),
      severity: severity.default("warning"),
    })
    .refine(({ url, tokenFile }) => tokenFile === undefined || !hasLogin(url), {
      error: twoLogins("tokenFile"),
    })
    .optional(),
  email: z
    .strictObject({
      /** The SMTP server. Port 465 uses implicit TLS; other ports use STARTTLS if the server offers it. */
      server: addressWithExample("smtp.example.com:587"),
      from: mailbox,
      to: wordsField.pipe(z.array(mailbox).min(1)),
      user: z.string().optional(),
      passwordFile: filePathField.optional(),
      /** Defaults to true if a password is set. */
      requireTls: flagField.optional(),
      /** The CA certificate file, for a mail server with a private CA. */
      ca: filePathField.optional(),
      /** The name in the mail server's certificate, if it differs from the server's address. */
      serverName: z.string().optional(),
      /** The name that Weir gives in its EHLO command. */
      clientName: z
        .string()
        .regex(/^([\w.-]+|\[[\w.:]+\])$/, { error: "is not a host name, such as weir.example.com" })
        .optional(),
      severity: severity.default("warning"),
    })
    .optional(),
  /** An incoming webhook of Slack. */
  slack: z.strictObject({ url, severity: severity.default("warning") }).optional(),
  dingtalk: z
    .strictObject({
      url,
      /** A file with the bot's signing secret (`SEC...`). */
      secretFile: filePathField.optional(),
      severity: severity.default("warning"),
    })
    .optional(),
  wecom: z.strictObject({ url, severity: severity.default("warning") }).optional(),
  sms: z
    .strictObject({
      url,
      /** The request body template. May contain `{text}`, `{status}`, `{rule}`, `{subject}` and `{secret}`. */
      body: z.string().min(1),
      contentType: z.string().default("application/json"),
      /** The value of the `Authorization` header. May contain `{secret}`. */
      authorization: z.string().optional(),
      secretFile: filePathField.optional(),
      /** Text that the gateway's response contains when it has accepted a message. */
      success: z.string().min(1).optional(),
      severity: severity.default("error"),
    })
    .refine(({ url, authorization }) => authorization === undefined || !hasLogin(url), {
      error: twoLogins("authorization"),
    })
    .optional(),
  rules: z
    .strictObject(Object.fromEntries(ALARM_RULES.map((rule) => [rule.id, ruleField(rule)])))
    .prefault({}),
});

type Parsed = z.infer<typeof alarmSettingsSchema>;

export interface AlarmSettings extends Omit<Parsed, "rules"> {
  /** The overrides by rule id. */
  readonly rules: Readonly<Record<string, RuleSettings>>;
}

/** @throws MeshError INVALID_ARGUMENT that lists every invalid setting with its line */
export function parseAlarmSettings(file: SettingsFile): AlarmSettings {
  const { settings } = parseSettings<Parsed>(alarmSettingsSchema, { flags: {}, env: {}, file });
  const rules = Object.entries(settings.rules).flatMap(([id, rule]) =>
    rule === undefined ? [] : [[id, ruleSettings(rule)]],
  );
  return { ...settings, rules: Object.fromEntries(rules) };
}

/** Returns the schema of one rule's setting: `off`, or an object of overrides. */
function ruleField({ limitName }: (typeof ALARM_RULES)[number]) {
  const fields = z.strictObject({
    off: flagField.default(false),
    for: time.optional(),
    except: wordsField.optional(),
    ...(limitName && { [limitName]: THRESHOLDS[limitName].optional() }),
  });
  const read = (value: unknown) => (value === "off" || value === false ? { off: true } : value);
  return z.preprocess(read, fields).optional();
}

function ruleSettings(rule: NonNullable<Parsed["rules"][string]>): RuleSettings {
  const { off: isOff, for: forMs, except, ...limits } = rule;
  const [limit] = Object.values(limits);
  return {
    isOff,
    ...(forMs !== undefined && { forMs }),
    ...(except !== undefined && { except }),
    ...(typeof limit === "number" && { limit }),
  };
}

function isWebUrl(text: string): boolean {
  return URL.canParse(text) && /^https?:$/.test(new URL(text).protocol);
}

function hasLogin(text: string): boolean {
  const { username = "", password = "" } = URL.parse(text) ?? {};
  return username !== "" || password !== "";
}

function twoLogins(setting: string): string {
  return `has both credentials in its url and ${setting}; remove one of the two`;
}
