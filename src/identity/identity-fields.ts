import { z } from "zod";
import { filePathField } from "../shared/config/security-fields.ts";
import { setting } from "../shared/config/setting.ts";
import { INVALID_JOIN_TOKEN_TEXT, parseJoinToken } from "./core/token-text.ts";

/** A token from `weir token create`. It is needed only once; later starts use the stored credentials. */
export const joinTokenSchema = z
  .string()
  .refine((text) => parseJoinToken(text) !== undefined, { error: INVALID_JOIN_TOKEN_TEXT });

/** The fingerprint of a root certificate of the cluster's CA. It is not secret. */
export const pinSchema = z.string().regex(/^[\w-]{43}$/, {
  error: "is not a pin of 43 characters; `weir ca status -o json` shows it",
});

export const identityFields = {
  join: setting(
    joinTokenSchema.optional(),
    "<token> join a secured cluster with this token from `weir token create`; needed only at the first start (env: WEIR_JOIN)",
  ),
  /** An alternative to `join`: a Kubernetes service account token, which is re-read for each renewal. */
  joinTokenFile: setting(
    z.string().min(1).optional(),
    "<file> join with the Kubernetes service account token in this file, instead of a join token",
  ),
  /** The service account token is sent only to replicas whose CA matches this pin. */
  joinPin: setting(
    pinSchema.optional(),
    "<pin> fingerprint (pin) of the cluster's CA, which verifies the control plane when --join-token-file is used",
  ),
  identity: setting(
    z.string().min(1).optional(),
    "<dir> directory for the credentials that are obtained by joining the cluster",
    {
      default: "inside --state-dir",
    },
  ),
};

/** The control plane connection settings for a program that has not joined the cluster. */
export const controlPlaneAccessFields = {
  // Connections use TLS if any of these fields is set.
  controlPlaneTls: z
    .strictObject({
      ca: setting(
        filePathField.optional(),
        "<file> connect to the control plane with TLS and trust this CA certificate; `system` trusts the system's CAs",
      ),
      cert: setting(
        filePathField.optional(),
        "<file> client certificate for connections to the control plane",
      ),
      key: setting(filePathField.optional(), "<file> private key for --control-plane-tls-cert"),
      serverName: setting(
        z.string().min(1).optional(),
        "<name> name to expect in the control plane's certificate, if different from the control plane's address",
      ),
    })
    .prefault({}),
  controlPlaneTokenFile: setting(
    filePathField.optional(),
    "<file> file with the bearer token to send to the control plane (or set the token in WEIR_TOKEN)",
  ),
};

export interface ControlPlaneDefaultFlag {
  /** True if no setting specifies the control plane. The addresses in a saved identity are then used too. */
  readonly isControlPlaneDefault?: boolean;
}

/** Uses the control plane addresses in the join token if the settings specify none. */
export function withTokenAddresses<
  Settings extends { readonly join?: string | undefined; readonly controlPlane: string[] },
>(settings: Settings, isDefault: boolean): Settings & ControlPlaneDefaultFlag {
  if (!isDefault) return settings;
  const { addresses = [] } = parseJoinToken(settings.join ?? "") ?? {};
  const controlPlane = addresses.length > 0 ? [...addresses] : settings.controlPlane;
  return { ...settings, controlPlane, isControlPlaneDefault: true };
}
