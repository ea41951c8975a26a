import type { SecurityMode } from "../../../../core/identity/trust.ts";

export interface CaFiles {
  /** PEM. */
  readonly own: { readonly cert: string; readonly key: string } | undefined;
  readonly leafLifeMs: number | undefined;
}

/** A join token, or the token of a service account with the CA's pin. */
export interface JoinOptions {
  readonly join?: string | undefined;
  readonly joinTokenFile?: string | undefined;
  readonly joinPin?: string | undefined;
}

export interface Initialised {
  /** False when the state directory already had a CA. */
  readonly isNew: boolean;
  readonly trustDomain: string;
  readonly mode: SecurityMode;
  readonly pin: string;
  readonly operator: string;
  readonly holder: string;
}

/** The CA and the identities in this machine's folders. Methods throw MeshError. */
export interface LocalIdentity {
  isInitialised(stateDir: string): boolean;
  hasIdentity(folder: string): boolean;
  /** Makes a CA unless there is one, and an operator's identity in `folder`. */
  init(
    stateDir: string,
    wish: CaFiles & { readonly trustDomain: string; readonly mode: SecurityMode },
    operator: { readonly name: string; readonly folder: string },
  ): Promise<Initialised>;
  /** @returns what the operator must know of it */
  rotate(stateDir: string, rotation: CaFiles & { readonly step: string }): Promise<string[]>;
  /** What the CA in a state directory accepts, a line each; needs no key. */
  accepted(stateDir: string): Promise<string[]>;
  /** @returns the SPIFFE IDs */
  join(credential: JoinOptions, folder: string, addresses: readonly string[]): Promise<string[]>;
}
