import type { MeshIdentity } from "../identity/mesh-identity.ts";
import type { ControlPlaneClientKind } from "../shared/grpc/client/access-names.ts";

/** How a program connects to its control plane. Without any of these: plaintext, without a token. */
export interface ControlPlaneAccessSettings {
  /** The directory of an identity. A command's `main.ts` loads it into `member`. */
  readonly identity?: string | undefined;
  /** A mesh identity, which replaces the TLS and token settings below. */
  readonly member?: MeshIdentity | undefined;
  /** TLS: the file of the CA that signed the server's certificate, or `system`. */
  readonly ca?: string | undefined;
  /** Files of a client certificate and its key; both or neither. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** The name in the server's certificate, where it differs from the address. */
  readonly serverName?: string | undefined;
  /** The path of a token file, whose first token is used. Takes precedence over `token`. */
  readonly tokenFile?: string | undefined;
  readonly token?: string | undefined;
  /** Allows sending a token in plaintext over a trusted network. */
  readonly insecure?: boolean | undefined;
  /** The kind of program, which decides how errors name these settings. Default: `verb`, meaning a `weir` command. */
  readonly program?: ControlPlaneClientKind;
}
