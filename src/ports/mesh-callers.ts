import type { ServiceKey } from "../core/model/names.ts";
import type { ServerCertificates } from "./certificates.ts";

/** A caller that the cluster's CA vouches for, by a certificate or a bearer token. */
export interface Member {
  /** The SPIFFE ID. */
  readonly name: string;
  readonly holder: string;
  readonly services: readonly ServiceKey[];
  readonly expiresAtMs: number;
  /** Judges the credential as of now. @returns why it is refused, with the remedy */
  whyRefused(): string | undefined;
}

/** How the ports of an initialised control plane know their callers. */
export interface MeshCallers {
  /** This replica's certificate; `clientCa` holds the trusted roots. */
  readonly certificates: ServerCertificates;
  readonly trustDomain: string;
  readonly isStrict: boolean;
  /** Whether the operator allowed callers without an identity from other machines, by `--insecure` or a certificate of the ports' own. */
  readonly allowsStrangers: boolean;
  /**
   * @param leaf what a client showed in its handshake, as DER
   * @param isVerified by that handshake, against the roots of `certificates`
   * @returns why it is refused, for one that is not verified or names no identity of this cluster
   */
  ofCertificate(leaf: Uint8Array, isVerified: boolean): Member | string;
  /** @returns `undefined` for another kind of token, and why it is refused for one of this kind */
  ofToken(token: string): Member | string | undefined;
  /** Calls `listener` after each change that may end a credential, as long as the program runs. */
  onChange(listener: () => void): void;
}
