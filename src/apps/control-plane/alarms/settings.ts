import { z } from "zod";
import { address, duration, flag, words } from "../../../config/fields.ts";
import { parseSettings } from "../../../config/parse-settings.ts";
import { filePath } from "../../../config/security-fields.ts";
import type { SettingsFile } from "../../../config/settings-file.ts";
import { oneOf } from "../../../config/word-fields.ts";
import { ALARM_RULES } from "./alarm-rules.ts";
import type { RuleSettings } from "./core/alarm-tracker.ts";

/** Its error does not quote the text, which often holds a token. */
const url = z.string().refine(isWebUrl, { error: "is not an address; write https://HOST/PATH" });

/** `warning` takes both. */
const severity = oneOf(["warning", "error"]);

const MAX_MS = 86_400_000;
const time = duration({ minMs: 0, maxMs: MAX_MS });

const THRESHOLDS = {
  percent: z.number().min(0).max(100),
  above: time,
  days: z.number().min(0),
};

export const schema = z.object({
  /** Alarms of one fault go into one message: the first one waits this long. */
  groupWait: time.default(10_000),
  /** An alarm ends when its problem was not found for this long. */
  resolveAfter: time.default(60_000),
  /** Alertmanager's format. */
  webhook: z
    .strictObject({
      url,
      /** Sent as `Authorization: Bearer`. */
      tokenFile: filePath.optional(),
      severity: severity.default("warning"),
    })
    .refine(({ url, tokenFile }) => tokenFile === undefined || !hasLogin(url), {
      error: twoLogins("tokenFile"),
    })
    .optional(),
  email: z
    .strictObject({
      /** Port 465 is TLS from the start; on others, TLS begins when the server offers it. */
      server: address,
      from: z.string().min(3),
      to: words.pipe(z.array(z.string().min(3)).min(1)),
      user: z.string().optional(),
      passwordFile: filePath.optional(),
      /** Default: true with a password. */
      requireTls: flag.optional(),
      /** For a server with a certificate of a CA of one's own. */
      ca: filePath.optional(),
      /** The name in that certificate, if it is not the server's address. */
      serverName: z.string().optional(),
      severity: severity.default("warning"),
    })
    .optional(),
  dingtalk: z
    .strictObject({
      url,
      /** The robot's signing secret, `SEC...`. */
      secretFile: filePath.optional(),
      severity: severity.default("warning"),
    })
    .optional(),
  wecom: z.strictObject({ url, severity: severity.default("warning") }).optional(),
  sms: z
    .strictObject({
      url,
      /** With `{text}`, `{status}`, `{rule}`, `{subject}` and `{secret}`. */
      body: z.string().min(1),
      contentType: z.string().default("application/json"),
      /** The header, with `{secret}`. */
      authorization: z.string().optional(),
      secretFile: filePath.optional(),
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

type Parsed = z.infer<typeof schema>;

/** Where alarms go, and when there is one. */
export interface AlarmSettings extends Omit<Parsed, "rules"> {
  /** By id. */
  readonly rules: Readonly<Record<string, RuleSettings>>;
}

/** Parses an alarms file (YAML). @throws MeshError INVALID_ARGUMENT that lists every invalid setting with its line */
export function parseAlarmSettings(file: SettingsFile): AlarmSettings {
  const { settings } = parseSettings<Parsed>(schema, { flags: {}, env: {}, file });
  const rules = Object.entries(settings.rules).flatMap(([id, rule]) =>
    rule === undefined ? [] : [[id, ruleSettings(rule)]],
  );
  return { ...settings, rules: Object.fromEntries(rules) };
}

/** `off`, or what differs from the default. */
function ruleField({ limitName }: (typeof ALARM_RULES)[number]) {
  const fields = z.strictObject({
    off: flag.default(false),
    for: time.optional(),
    except: words.optional(),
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
