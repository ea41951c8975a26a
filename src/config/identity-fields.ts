import { z } from "zod";
import { NOT_A_JOIN_TOKEN, parseJoinToken } from "../core/identity/token-text.ts";
import { filePath } from "./security-fields.ts";
import { setting } from "./setting.ts";

/** A token of `weir token create`. Needed once; later starts use what it was traded for. */
export const joinToken = z
  .string()
  .refine((text) => parseJoinToken(text) !== undefined, { error: NOT_A_JOIN_TOKEN });

/** Of a root of the cluster's CA. It is no secret. */
export const pinField = z.string().regex(/^[\w-]{43}$/, {
  error: "is not a pin of 43 characters; `weir ca status -o json` shows it",
});

export const identityShape = {
  join: setting(
    joinToken.optional(),
    "<token> join a secured cluster with this token from `weir token create`; needed only at the first start (env: WEIR_JOIN)",
  ),
  /** In place of `join`: the token of a Kubernetes service account. It is read again for each renewal. */
  joinTokenFile: setting(
    z.string().min(1).optional(),
    "<file> join with the Kubernetes service account token in this file, instead of a join token",
  ),
  /** That token is sent only to a replica of this CA. */
  joinPin: setting(
    pinField.optional(),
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

/** How a program that has not joined reaches the control plane. */
export const controlPlaneAccessShape = {
  // Connections use TLS when one of these is set.
  controlPlaneTls: z
    .strictObject({
      ca: setting(
        filePath.optional(),
        "<file> connect to the control plane with TLS and trust this CA certificate; `system` trusts the system's CAs",
      ),
      cert: setting(
        filePath.optional(),
        "<file> client certificate for connections to the control plane",
      ),
      key: setting(filePath.optional(), "<file> private key for --control-plane-tls-cert"),
      serverName: setting(
        z.string().min(1).optional(),
        "<name> name to expect in the control plane's certificate, if different from the control plane's address",
      ),
    })
    .prefault({}),
  controlPlaneTokenFile: setting(
    filePath.optional(),
    "<file> file with the bearer token to send to the control plane (or set the token in WEIR_TOKEN)",
  ),
};

export interface ControlPlaneOrigin {
  /** No setting names it, so the addresses that a saved identity knows count too. */
  readonly isControlPlaneDefault?: boolean;
}

/** The control plane of a program whose settings name none: as its join token says. */
export function withTokenAddresses<
  Settings extends { readonly join?: string | undefined; readonly controlPlane: string[] },
>(settings: Settings, isDefault: boolean): Settings & ControlPlaneOrigin {
  if (!isDefault) return settings;
  const { addresses = [] } = parseJoinToken(settings.join ?? "") ?? {};
  const controlPlane = addresses.length > 0 ? [...addresses] : settings.controlPlane;
  return { ...settings, controlPlane, isControlPlaneDefault: true };
}
