/** `permissive` also accepts callers without an identity; `strict` refuses them. */
export const SECURITY_MODES = ["permissive", "strict"] as const;
export type SecurityMode = (typeof SECURITY_MODES)[number];

/** What every member of an initialised cluster must know to judge a peer. It holds no secret. */
export interface Trust {
  readonly trustDomain: string;
  /** Rises with each change. */
  readonly version: number;
  /** The trusted roots as PEM; several during a rotation. */
  readonly roots: string;
  /** The default of all services, and the mode of the control plane's ports. */
  readonly mode: SecurityMode;
  /** Holders whose certificates are refused before they expire, and ids of tokens whose holders all are. */
  readonly revoked: readonly string[];
}

/** @param holder `TOKEN_ID.KEY_ID` */
export function isRevoked({ revoked }: Pick<Trust, "revoked">, holder: string): boolean {
  return revoked.includes(holder) || revoked.includes(holder.split(".")[0] ?? "");
}
