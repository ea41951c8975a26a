import { z } from "zod";
import { isLoopback } from "../core/loopback.ts";
import { flagField } from "./fields.ts";
import type { SettingViolation } from "./parse-settings.ts";
import { setting } from "./setting.ts";

export const filePathField = z.string().min(1);

export const securityShape = {
  tls: z
    .strictObject({
      cert: setting(
        filePathField.optional(),
        "<file> serve TLS with this certificate (PEM) on all listeners except a gateway's public listeners",
      ),
      key: setting(filePathField.optional(), "<file> private key for --tls-cert"),
      clientCa: setting(
        filePathField.optional(),
        "<file> require client certificates signed by this CA",
      ),
    })
    .prefault({}),
  tokenFile: setting(
    filePathField.optional(),
    "<file> require clients to send a bearer token listed in this file; each line is NAME:TOKEN or TOKEN",
  ),
  insecure: setting(flagField.default(false), "allow plaintext connections from other machines"),
};

const securitySchema = z.strictObject(securityShape);

type SecuritySettings = z.infer<typeof securitySchema>;

/** @param ports listen addresses by setting name */
export function securityViolations(
  { tls, insecure }: SecuritySettings,
  ports: Readonly<Record<string, string>>,
): SettingViolation[] {
  const isTls = tls.cert !== undefined && tls.key !== undefined;
  const found: SettingViolation[] = [];
  const pair =
    "a certificate and its key go together: give both --tls-cert FILE and --tls-key FILE";
  if (tls.cert === undefined && tls.key !== undefined) {
    found.push({ path: ["tls", "key"], description: pair });
  }
  if (tls.cert !== undefined && tls.key === undefined) {
    found.push({ path: ["tls", "cert"], description: pair });
  }
  if (tls.clientCa !== undefined && !isTls) {
    const description = "asks for client certificates, which needs --tls-cert and --tls-key";
    found.push({ path: ["tls", "clientCa"], description });
  }
  if (isTls || insecure || found.length > 0) return found;
  for (const [name, address] of Object.entries(ports)) {
    if (isLoopback(address)) continue;
    const description =
      `${address} would accept plaintext from other machines; ` +
      "set a certificate (--tls-cert, --tls-key), add --insecure if that network is trusted, or listen on 127.0.0.1";
    found.push({ path: [name], description });
  }
  return found;
}

/**
 * Validates ports whose protocol supports neither encryption nor credentials, so that certificates and tokens cannot
 * protect them.
 * @param ports listen addresses by setting name; `undefined` for a port that is not opened
 */
export function plaintextPortViolations(
  { insecure }: SecuritySettings,
  ports: Readonly<Record<string, string | undefined>>,
): SettingViolation[] {
  return Object.entries(ports).flatMap(([name, address]) => {
    if (insecure || address === undefined || isLoopback(address)) return [];
    const description =
      `${address} would answer every machine that reaches it, and this protocol has neither encryption nor tokens; ` +
      "add --insecure if that network is trusted, or listen on 127.0.0.1";
    return [{ path: [name], description }];
  });
}
