import type { ServiceKey } from "../core/names.ts";
import type { ServerCertificates } from "../tls/certificates.ts";

/** A caller that the cluster's CA vouches for, by a certificate or a bearer token. */
export interface MeshMember {
  /** The SPIFFE ID. */
  readonly name: string;
  readonly holder: string;
  readonly services: readonly ServiceKey[];
  readonly expiresAtMs: number;
  /** Rechecks the credential. @returns the rejection reason and its fix, or `undefined` if it is still valid */
  whyRefused(): string | undefined;
}

/** Authenticates callers at the ports of an initialised control plane. */
export interface MeshCallerVerifier {
  /** This replica's certificate; `clientCa` holds the trusted roots. */
  readonly certificates: ServerCertificates;
  readonly trustDomain: string;
  readonly isStrict: boolean;
  /** Whether remote callers without an identity are allowed: true with `--insecure` or a separate server certificate. */
  readonly allowsStrangers: boolean;
  /**
   * @param leaf the client's certificate, as DER
   * @param isVerified whether the handshake verified `leaf` against the roots of `certificates`
   * @returns the member, or the rejection reason if the certificate is unverified or has no identity in this cluster
   */
  ofCertificate(leaf: Uint8Array, isVerified: boolean): MeshMember | string;
  /** @returns the member, the reason for rejecting a mesh token, or `undefined` for another kind of token */
  ofToken(token: string): MeshMember | string | undefined;
  /** Calls `listener` after each change that may invalidate a credential. There is no way to unsubscribe. */
  onChange(listener: () => void): void;
}
