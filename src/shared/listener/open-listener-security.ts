import type { Log } from "../log/log.ts";
import type { Clock } from "../timing/clock.ts";
import { CertificateFiles } from "../tls/server-certificates.ts";
import { TokenFiles } from "../tls/token-files.ts";
import type { ListenerSecurity } from "./listener-security.ts";

export interface ListenerSecuritySettings {
  readonly tls: {
    readonly cert?: string | undefined;
    readonly key?: string | undefined;
    readonly clientCa?: string | undefined;
  };
  readonly tokenFile?: string | undefined;
  /** A token given in an environment variable. */
  readonly token?: string | undefined;
}

export interface OpenListenerSecurity extends ListenerSecurity {
  /** Reloads all files. @throws MeshError if a file is invalid; its last valid content stays in use. */
  reload(): void;
  stop(): void;
}

/** @throws MeshError INVALID_ARGUMENT that names the file, the problem and the fix. */
export function openListenerSecurity(
  { tls, tokenFile, token }: ListenerSecuritySettings,
  clock: Clock,
  log: Log,
): OpenListenerSecurity {
  const { cert, key, clientCa } = tls;
  const wantsTokens = tokenFile !== undefined || (token !== undefined && token !== "");
  const tokens = wantsTokens ? new TokenFiles({ tokenFile, token }, clock, log) : undefined;
  try {
    const certificates =
      cert === undefined || key === undefined
        ? undefined
        : new CertificateFiles({ cert, key, clientCa }, clock, log);
    return {
      certificates,
      tokens,
      reload() {
        certificates?.reload();
        tokens?.reload();
      },
      stop() {
        certificates?.stop();
        tokens?.stop();
      },
    };
  } catch (error) {
    tokens?.stop();
    throw error;
  }
}
