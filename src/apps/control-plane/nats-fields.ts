import { z } from "zod";
import { wordsField } from "../../shared/config/fields.ts";
import type { SettingViolation } from "../../shared/config/parse-settings.ts";
import { filePathField } from "../../shared/config/security-fields.ts";
import { setting } from "../../shared/config/setting.ts";
import { nameField } from "../../shared/config/word-fields.ts";

/**
 * A NATS URL, with or without a scheme. The error does not quote the input, because any part of it may be a password. A
 * missing scheme is added, so that later output can mask the URL's password.
 */
const natsUrl = z
  .string()
  .regex(/^([a-z]+:\/\/)?([^\s/?#]*@)?(\[[\da-f:.]+\]|[^\s/?#:@[\]]+)(:\d{1,5})?\/?$/i, {
    error: "is not an address; write nats://HOST:PORT, with %2C for a comma in a password",
  })
  .transform((text) => (text.includes("://") ? text : `nats://${text}`));

export const natsShape = {
  nats: setting(
    wordsField.pipe(z.array(natsUrl)).optional(),
    "<urls> NATS servers through which the replicas share their state, as nats://HOST:PORT,...",
  ),
  cluster: setting(
    nameField.default("weir"),
    "<name> name of the Weir cluster; clusters with different names can share NATS servers",
  ),
  natsCreds: setting(filePathField.optional(), "<file> authenticate to NATS with this .creds file"),
  natsNkey: setting(
    filePathField.optional(),
    "<file> authenticate to NATS with the NKey seed in this file",
  ),
  natsUser: setting(
    z.string().min(1).optional(),
    "<name> authenticate to NATS as this user; requires --nats-password-file",
  ),
  natsPasswordFile: setting(
    filePathField.optional(),
    "<file> file with the password for --nats-user",
  ),
  natsTokenFile: setting(
    filePathField.optional(),
    "<file> authenticate to NATS with the token in this file",
  ),
  natsCa: setting(
    filePathField.optional(),
    "<file> connect to NATS with TLS and trust this CA certificate (PEM); `system` trusts the system's CAs",
  ),
  natsCert: setting(filePathField.optional(), "<file> client certificate for NATS"),
  natsKey: setting(filePathField.optional(), "<file> private key for --nats-cert"),
  policyCopies: setting(
    z.coerce
      .number()
      .pipe(z.literal([1, 3]))
      .optional(),
    "<1|3> number of NATS servers that store a copy of each resource, such as a policy or route",
    { default: "3 if --nats lists three or more servers, otherwise 1" },
  ),
};

const natsSchema = z.strictObject(natsShape);

export type NatsSettingFields = z.infer<typeof natsSchema>;

const NEED_NATS = [
  "natsCreds",
  "natsNkey",
  "natsUser",
  "natsPasswordFile",
  "natsTokenFile",
  "natsCa",
  "natsCert",
  "natsKey",
  "policyCopies",
] as const;

const IDENTITIES = ["natsCreds", "natsNkey", "natsPasswordFile", "natsTokenFile"] as const;

export function natsViolations(settings: NatsSettingFields): SettingViolation[] {
  const found: SettingViolation[] = [];
  const report = (name: string, description: string) => found.push({ path: [name], description });
  if (settings.nats === undefined) {
    for (const name of NEED_NATS) {
      if (settings[name] !== undefined) report(name, "has no effect without --nats URL");
    }
    return found;
  }
  if (settings.nats.length === 0) report("nats", "names no server; write nats://HOST:PORT");
  const given = IDENTITIES.filter((name) => settings[name] !== undefined);
  const [, second] = given;
  if (second !== undefined) {
    report(second, `NATS accepts one way to authenticate; keep it or ${given[0]}`);
  }
  if ((settings.natsUser === undefined) !== (settings.natsPasswordFile === undefined)) {
    const lone = settings.natsUser === undefined ? "natsPasswordFile" : "natsUser";
    report(lone, "--nats-user NAME and --nats-password-file FILE go together");
  }
  if ((settings.natsCert === undefined) !== (settings.natsKey === undefined)) {
    const lone = settings.natsCert === undefined ? "natsKey" : "natsCert";
    report(lone, "--nats-cert FILE and --nats-key FILE go together");
  }
  return found;
}
