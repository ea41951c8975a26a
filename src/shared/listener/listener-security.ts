import type { BearerTokens } from "../tls/bearer-tokens.ts";
import type { ServerCertificates } from "../tls/certificates.ts";
import type { MeshCallerVerifier } from "./mesh-callers.ts";

/** How a port is protected; without any of these it accepts plaintext from every caller. */
export interface ListenerSecurity {
  /** Enables TLS. */
  readonly certificates?: ServerCertificates | undefined;
  /** Callers must present one of these tokens. */
  readonly tokens?: BearerTokens | undefined;
  /** Set for the control plane of an initialised cluster, whose members need no `certificates` or `tokens`. */
  readonly mesh?: MeshCallerVerifier | undefined;
}
