/** A CA certificate and its private key, both as PEM. The key is PKCS #8. */
export interface CertAndKey {
  readonly cert: string;
  readonly key: string;
}

interface Certificate {
  /** SPKI, as base64 of DER. */
  readonly publicKey: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface LeafSignRequest extends Certificate {
  readonly type: "leaf";
  readonly by: CertAndKey;
  /** The SPIFFE ID. */
  readonly id: string;
  readonly holder: string;
  readonly services: readonly string[];
  /** DNS names and IP addresses. */
  readonly hosts: readonly string[];
}

/** A request for a CA certificate. A root is self-signed, so `by.cert` is `""`. An issuer may sign only leaves. */
export interface CaSignRequest extends Certificate {
  readonly type: "root" | "issuer";
  readonly by: CertAndKey;
  readonly commonName: string;
  readonly trustDomain: string;
}

/** A request to cross-sign the CA certificate `of` with the CA `by`. */
export interface CrossSignRequest {
  readonly type: "cross";
  readonly by: CertAndKey;
  readonly of: string;
}

/** A request that creates no certificate. It fails unless the CA chain `by` may sign intermediate CAs. */
export interface CaCheckRequest {
  readonly type: "check";
  readonly by: CertAndKey;
}

export type SignerRequest = LeafSignRequest | CaSignRequest | CrossSignRequest | CaCheckRequest;

/** @returns the certificate as PEM */
export type Signer = (order: SignerRequest) => Promise<string>;
