import type { ControlPlaneAccessSettings } from "../../../client/control-plane-access.ts";
import type { SecurityMode } from "../../../shared/core/trust.ts";

export interface CaSettings {
  /** The user's own CA certificate and key, in PEM. */
  readonly own: { readonly cert: string; readonly key: string } | undefined;
  readonly leafLifeMs: number | undefined;
}

/** A join token, or a service account token with the CA's fingerprint (pin). */
export interface JoinOptions {
  readonly join?: string | undefined;
  readonly joinTokenFile?: string | undefined;
  readonly joinPin?: string | undefined;
}

export interface InitResult {
  /** False when the state directory already had a CA. */
  readonly isNew: boolean;
  readonly trustDomain: string;
  readonly mode: SecurityMode;
  readonly pin: string;
  /** The operator's SPIFFE ID. This field and `holder` are `""` if no identity was created. */
  readonly operator: string;
  readonly holder: string;
  readonly cluster?: CreatedCluster;
}

export interface NewClusterOptions {
  /** `HOST` or `HOST:PORT`. Defaults to the previously advertised address, or this machine's address. */
  readonly advertise: string | undefined;
  /** Defaults to the cluster's previous name, or `weir`. */
  readonly name: string | undefined;
  readonly isAlone: boolean;
}

export interface CreatedCluster {
  readonly name: string;
  readonly address: string;
  /** A join token with which two more replicas can join the cluster; `""` if the cluster existed already. */
  readonly token: string;
}

/** The CA and the identities in this machine's folders. Methods throw MeshError. */
export interface LocalIdentityStore {
  isInitialised(stateDir: string): boolean;
  /** Reads the cluster membership of a replica that runs its own NATS server. */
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
  /** Returns the public backup key of a command's identity, or `""` unless that is a lasting identity of an operator. */
  backupKeyOf(access: ControlPlaneAccessSettings): Promise<string>;
  /** Returns the private backup keys in the folder of a command's identity. */
  backupKeysOf(access: ControlPlaneAccessSettings): string[];
  /** Returns the SPIFFE IDs of the identity in `folder`, if this join token has created it. */
  joinedWith(folder: string, tokenId: string): string[] | undefined;
  /** Describes the CA in a state directory. */
  describe(stateDir: string): Pick<InitResult, "trustDomain" | "mode" | "pin">;
  /** Creates a CA if none exists, and an operator identity in `operator.folder`. */
  init(
    stateDir: string,
    params: CaSettings & { readonly trustDomain: string; readonly mode: SecurityMode },
    operator: { readonly name: string; readonly folder: string } | undefined,
    cluster?: NewClusterOptions,
  ): Promise<InitResult>;
  /**
   * Stores the replica's current address in the identity in `folder`.
   * @returns false for an identity of another CA
   */
  followReplica(stateDir: string, folder: string, address: string): Promise<boolean>;
  /** Runs one step of a root CA rotation. @returns notes for the operator */
  rotate(stateDir: string, rotation: CaSettings & { readonly step: string }): Promise<string[]>;
  /** Lists the credentials that the CA in a state directory accepts, one per line. Needs no private key. */
  accepted(stateDir: string): Promise<string[]>;
  /** Lists the names of the regions that the CA in a state directory knows. */
  regionsIn(stateDir: string): string[];
  /** Joins the mesh, and stores the new identity in `folder`. @returns the identity's SPIFFE IDs */
  join(credential: JoinOptions, folder: string, addresses: readonly string[]): Promise<string[]>;
}
