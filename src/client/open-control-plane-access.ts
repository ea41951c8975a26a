import { certificateGetter, replicaTlsAccess } from "../identity/member/member-certificate.ts";
import type { MeshIdentity } from "../identity/mesh-identity.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { ACCESS_OPTION_NAMES } from "../shared/grpc/client/access-names.ts";
import { type ChannelAccess, channelAccess } from "../shared/grpc/client/channel-access.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { ClientCertificateFiles, SYSTEM_CA } from "../shared/tls/client-certificates.ts";
import { createTokenGetter } from "../shared/tls/token-files.ts";
import type { ControlPlaneAccessSettings } from "./control-plane-access.ts";

export interface ControlPlaneAccess extends ChannelAccess {
  /**
   * Whether the client may use replicas that a server lists but the settings do not. A client with a token does so only
   * if it verifies replicas with the operator's own CA, or against `serverName`. A public CA's certificate for a listed
   * address proves only that someone owns that name.
   */
  readonly usesListedReplicas: boolean;
}

/**
 * Opens access to a control plane with certificates and tokens from files. Each stream and call checks the files for
 * changes, so replacing them needs no restart.
 * @throws MeshError INVALID_ARGUMENT that names the file, the problem and the fix
 */
export function openControlPlaneAccess(
  settings: ControlPlaneAccessSettings,
  clock: Clock,
  log: Log,
): ControlPlaneAccess {
  if (settings.member !== undefined) return memberAccess(settings.member, clock);
  const { ca, cert, key, serverName, insecure = false, program = "verb" } = settings;
  if ((cert === undefined) !== (key === undefined)) {
    throw new MeshError(
      "INVALID_ARGUMENT",
      `a client certificate needs its key: give both ${ACCESS_OPTION_NAMES[program].pair}`,
    );
  }
  const isTls = ca !== undefined || cert !== undefined || key !== undefined;
  const hasToken = settings.tokenFile !== undefined || settings.token !== undefined;
  const hasOwnCa = ca !== undefined && ca !== SYSTEM_CA;
  const access = channelAccess({
    certificates: isTls ? new ClientCertificateFiles({ ca, cert, key }, clock, log) : undefined,
    serverName,
    token: createTokenGetter(settings, clock, log),
    allowsPlaintextToken: insecure,
    program,
  });
  const usesListedReplicas = !hasToken || hasOwnCa || (isTls && serverName !== undefined);
  return { ...access, usesListedReplicas };
}

function memberAccess(member: MeshIdentity, clock: Clock): ControlPlaneAccess {
  const access = replicaTlsAccess(certificateGetter(member));
  return {
    ...access,
    usesListedReplicas: true,
    metadata(address) {
      // Fails locally with a retryable error if the certificate has expired. A server's rejection would make streams
      // wait for an operator, although the certificate is being renewed.
      if (member.svids()[0].expiresAtMs > clock.wallMs()) return access.metadata(address);
      throw new MeshError(
        "UNREACHABLE",
        "this program's certificate has expired, and is not renewed yet",
      );
    },
  };
}
