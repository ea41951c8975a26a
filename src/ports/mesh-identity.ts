import type { Trust } from "../core/identity/trust.ts";

/** An X.509 SVID with its key. */
export interface Svid {
  /** The SPIFFE ID. */
  readonly id: string;
  /** PEM: the leaf, followed by its chain without the root. */
  readonly cert: string;
  /** PEM, PKCS #8. */
  readonly key: string;
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number;
}

/** The identities of one program, kept fresh. Both methods return the same object until it is replaced. */
export interface MeshIdentity {
  /** One for each identity that it joined for. It calls others with the first. */
  svids(): readonly [Svid, ...Svid[]];
  trust(): Trust;
  /** Why its peers refuse it, where it can know that. */
  whyUnusable?(): string | undefined;
  /** Calls `listener` after either was replaced. @returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}
