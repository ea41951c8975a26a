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
  /** Both are `""` when no identity was made. */
  readonly operator: string;
  readonly holder: string;
  readonly cluster?: FoundedCluster;
}

export interface NewClusterOptions {
  /** `HOST` or `HOST:PORT`. Default: the former address, or this machine's. */
  readonly advertise: string | undefined;
  /** Default: the former name, or `weir`. */
  readonly name: string | undefined;
  readonly isAlone: boolean;
}

export interface FoundedCluster {
  readonly name: string;
  readonly address: string;
  /** For two more replicas. */
  readonly token: string;
}

/** The CA and the identities in this machine's folders. Methods throw MeshError. */
export interface LocalIdentity {
  isInitialised(stateDir: string): boolean;
  /** Of a replica that runs a NATS server. */
  ownNatsMemberIn(
    stateDir: string,
  ): { readonly replicaId: string; readonly address: string; readonly cluster: string } | undefined;
  /** Rejects if `weir server` would refuse the nats-server for the first replica of a cluster in this state directory. */
  checkNats(
    stateDir: string,
    program: string | undefined,
    searchPath: string | undefined,
  ): Promise<void>;
  hasIdentity(folder: string): boolean;
  /** Makes a CA unless there is one, and an operator's identity in `folder`. */
  init(
    stateDir: string,
    params: CaFiles & { readonly trustDomain: string; readonly mode: SecurityMode },
    operator: { readonly name: string; readonly folder: string } | undefined,
    cluster?: NewClusterOptions,
  ): Promise<Initialised>;
  /** Points the identity in `folder` to the replica's current address. @returns false if it belongs to another CA */
  followReplica(stateDir: string, folder: string, address: string): Promise<boolean>;
  /** @returns what the operator must know of it */
  rotate(stateDir: string, rotation: CaFiles & { readonly step: string }): Promise<string[]>;
  /** What the CA in a state directory accepts, a line each; needs no key. */
  accepted(stateDir: string): Promise<string[]>;
  /** @returns the SPIFFE IDs */
  join(credential: JoinOptions, folder: string, addresses: readonly string[]): Promise<string[]>;
}
