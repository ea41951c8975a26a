/**
 * The kind of control plane client. `verb`: a `weir` command. `mirror`: a mirror's connection to the other registry.
 * `member`: any client that has an identity.
 */
export type ControlPlaneClientKind = "verb" | "agent" | "library" | "mirror" | "member";

/** The flag or option names of the access settings in one program, for use in error messages. */
export interface AccessOptionNames {
  readonly ca: string;
  readonly systemCa: string;
  readonly pair: string;
  readonly serverName: string;
  readonly insecure: string;
}

export const ACCESS_OPTION_NAMES: Readonly<Record<ControlPlaneClientKind, AccessOptionNames>> = {
  verb: {
    ca: "--ca FILE",
    systemCa: "--ca system",
    pair: "--cert FILE and --key FILE",
    serverName: "--server-name",
    insecure: "--insecure",
  },
  agent: {
    ca: "--control-plane-tls-ca FILE",
    systemCa: "--control-plane-tls-ca system",
    pair: "--control-plane-tls-cert FILE and --control-plane-tls-key FILE",
    serverName: "--control-plane-tls-server-name",
    insecure: "--insecure",
  },
  library: {
    ca: "tls: { ca: FILE }",
    systemCa: 'tls: { ca: "system" }',
    pair: "tls: { cert: FILE, key: FILE }",
    serverName: "tls: { serverName }",
    insecure: "insecure: true",
  },
  member: {
    ca: "--identity FOLDER",
    systemCa: "--identity none",
    pair: "WEIR_JOIN=TOKEN",
    serverName: "--identity none",
    insecure: "--insecure",
  },
  mirror: {
    ca: "--to-ca FILE",
    systemCa: "--to-ca system",
    pair: "--to-cert FILE and --to-key FILE",
    serverName: "--to-server-name",
    insecure: "--insecure",
  },
};
