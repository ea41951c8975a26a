import { MeshError } from "../../shared/core/mesh-error.ts";
import { readSecretFile } from "../../shared/tls/file-error.ts";
import {
  isServiceAccountHolder,
  type JoinToken,
  joinTokenText,
  readJoinToken,
} from "../core/token-text.ts";

/** The credential that a member exchanges for certificates: a join token, or its pod's service account token. */
export interface JoinCredential {
  readonly pin: string;
  /** True for a service account token, which is presented for each renewal so that renewals stop with the pod. */
  readonly isAccount: boolean;
  /** Returns the credential fields of a join request. @throws MeshError */
  shown(): { readonly token: string; readonly serviceAccountToken: string };
  hasMade(holder: string): boolean;
}

export interface JoinSettings {
  readonly join?: string | undefined;
  readonly joinTokenFile?: string | undefined;
  readonly joinPin?: string | undefined;
  /** Whether a new token may replace a saved identity that has a different first service. Default: `false`. */
  readonly mayChangeServices?: boolean;
}

/** @returns `undefined` if no join credential is configured. @throws MeshError INVALID_ARGUMENT */
export function joinCredentialOf(settings: JoinSettings): JoinCredential | undefined {
  const { join, joinTokenFile, joinPin } = settings;
  if (joinTokenFile === undefined && joinPin === undefined)
    return join === undefined ? undefined : tokenCredential(readJoinToken(join));
  if (join !== undefined)
    throw wrong("give --join, or --join-token-file with --join-pin, but not both");
  if (joinTokenFile === undefined || joinPin === undefined)
    throw wrong("--join-token-file and --join-pin go together; `weir ca status` shows the pin");
  return {
    pin: joinPin,
    isAccount: true,
    // Read on each use, because the kubelet replaces the file.
    shown: () => ({ token: "", serviceAccountToken: readSecretFile(joinTokenFile).trim() }),
    hasMade: isServiceAccountHolder,
  };
}

export function tokenCredential(token: JoinToken): JoinCredential {
  return {
    pin: token.pin,
    isAccount: false,
    shown: () => ({ token: joinTokenText(token), serviceAccountToken: "" }),
    hasMade: (holder) => holder.startsWith(`${token.id}.`),
  };
}

function wrong(message: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", message);
}
