import type { MeshIdentity } from "./mesh-identity.ts";

/** How a program connects to its control plane. Without any of these: plaintext, without a token. */
export interface ControlPlaneAccessSettings {
  /** For commands: the folder of an identity, which their `main.ts` loads as `member`. */
  readonly identity?: string | undefined;
  /** An identity of the mesh. It takes the place of all that follows. */
  readonly member?: MeshIdentity | undefined;
  /** TLS: the file of the CA that signed the server's certificate, or `system`. */
  readonly ca?: string | undefined;
  /** Files of a client certificate and its key; both or neither. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** The name in the server's certificate, where it differs from the address. */
  readonly serverName?: string | undefined;
  /** Takes precedence over `token`. The first token in the file is used. */
  readonly tokenFile?: string | undefined;
  readonly token?: string | undefined;
  /** Allows sending a token in plaintext over a trusted network. */
  readonly insecure?: boolean | undefined;
  /** Determines how messages name these settings; defaults to `verb`. */
  readonly program?: AccessProgram;
}

/** A command of the `weir` program, an agent, a program that uses the library, a mirror's way to the other registry, or any of them with an identity. */
export type AccessProgram = "verb" | "agent" | "library" | "mirror" | "member";
