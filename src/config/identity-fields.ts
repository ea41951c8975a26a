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
    "<token> trade this token for an identity; needed once (WEIR_JOIN)",
  ),
  /** In place of `join`: the token of a Kubernetes service account. It is read again for each renewal. */
  joinTokenFile: setting(
    z.string().min(1).optional(),
    "<file> or join with the token of a Kubernetes service account",
  ),
  /** That token is sent only to a replica of this CA. */
  joinPin: setting(pinField.optional(), "<pin> the pin of the cluster's CA, for --join-token-file"),
  identity: setting(z.string().min(1).optional(), "<folder> where the identity is kept", {
    default: "in --state-dir",
  }),
};

/** How a program that has not joined reaches the control plane. */
export const controlPlaneAccessShape = {
  // Connections use TLS when one of these is set.
  controlPlaneTls: z
    .strictObject({
      ca: setting(
        filePath.optional(),
        "<file> use TLS to the control plane and trust this CA, or `system`",
      ),
      cert: setting(filePath.optional(), "<file> client certificate for the control plane"),
      key: setting(filePath.optional(), "<file> private key of that certificate"),
      serverName: setting(
        z.string().min(1).optional(),
        "<name> name in the control plane's certificate, if it differs from its address",
      ),
    })
    .prefault({}),
  controlPlaneTokenFile: setting(
    filePath.optional(),
    "<file> token for the control plane (or WEIR_TOKEN)",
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
