import { type ChannelCredentials, credentials, Metadata } from "@grpc/grpc-js";
import { isLoopback } from "../../core/loopback.ts";
import { MeshError } from "../../core/mesh-error.ts";
import type { TokenGetter } from "../../tls/bearer-tokens.ts";
import type { ClientCertificates } from "../../tls/certificates.ts";
import type { ControlPlaneClientKind } from "./access-names.ts";
import { ACCESS_OPTION_NAMES, type AccessOptionNames } from "./access-names.ts";
import { type ConnectFailure, diagnoseConnectFailure } from "./connect-diagnosis.ts";
import { TlsCredentials } from "./tls-credentials.ts";

/** How a client reaches a control plane. Read anew for each stream, so that replaced files take effect. */
export interface ChannelAccess {
  /** @throws MeshError when its files cannot be used. */
  credentials(): ChannelCredentials;
  /** Headers for each call. @throws MeshError when the token is unreadable, or would cross a network in plaintext */
  metadata(address: string): Metadata;
  /** Diagnoses a failed connection within two seconds. Resolves with `undefined` if the cause is unknown. */
  explain(address: string, grpcDetails: string): Promise<ConnectFailure | undefined>;
}

export interface ChannelAccessOptions {
  /** `undefined` selects plaintext. */
  readonly certificates?: ClientCertificates | undefined;
  /** The name in the server's certificate, where it differs from the address. */
  readonly serverName?: string | undefined;
  readonly token?: TokenGetter;
  /** Allows sending the token in plaintext, for trusted networks. */
  readonly allowsPlaintextToken?: boolean;
  /** Selects which program's setting names appear in error messages. Default: `verb`. */
  readonly program?: ControlPlaneClientKind;
}

/** Plaintext without a token, for loopback and networks that are protected by other means. */
export const PLAIN_ACCESS: ChannelAccess = channelAccess({});

export function channelAccess(parts: ChannelAccessOptions): ChannelAccess {
  const { certificates, serverName, token = () => undefined, program = "verb" } = parts;
  const names = ACCESS_OPTION_NAMES[program];
  return {
    credentials: credentialsFrom(certificates, serverName),
    metadata(address) {
      const metadata = new Metadata();
      const shown = token();
      if (shown === undefined) return metadata;
      const isLocal = address.startsWith("unix:") || isLoopback(address);
      const isExposed = certificates === undefined && !isLocal;
      if (isExposed && parts.allowsPlaintextToken !== true) {
        throw exposedToken(address, names);
      }
      metadata.set("authorization", `Bearer ${shown}`);
      return metadata;
    },
    explain: (address, grpcDetails) =>
      diagnoseConnectFailure({ address, grpcDetails, certificates, serverName, names }),
  };
}

function credentialsFrom(
  certificates: ClientCertificates | undefined,
  serverName: string | undefined,
): () => ChannelCredentials {
  if (certificates === undefined) return () => credentials.createInsecure();
  const made = new TlsCredentials(() => certificates.current(), serverName);
  return () => {
    // Load the certificates early, so that an error is thrown where the caller can report it.
    certificates.current();
    return made;
  };
}

function exposedToken(address: string, { ca, insecure }: AccessOptionNames): MeshError {
  return new MeshError(
    "INVALID_ARGUMENT",
    `the token was not sent: ${address} is beyond this machine and the connection is plaintext; ` +
      `use TLS (${ca}), or ${insecure} if that network is trusted`,
  );
}
