/** A CA certificate and its private key, both as PEM. The key is PKCS #8. */
export interface SigningPair {
  readonly cert: string;
  readonly key: string;
}

interface Certificate {
  /** SPKI, as base64 of DER. */
  readonly publicKey: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface LeafOrder extends Certificate {
  readonly type: "leaf";
  readonly by: SigningPair;
  /** The SPIFFE ID. */
  readonly id: string;
  readonly holder: string;
  readonly services: readonly string[];
  /** DNS names and IP addresses. */
  readonly hosts: readonly string[];
}

/** A request for a CA certificate. A root is self-signed, so `by.cert` is `""`. An issuer may sign only leaves. */
export interface CaOrder extends Certificate {
  readonly type: "root" | "issuer";
  readonly by: SigningPair;
  readonly commonName: string;
  readonly trustDomain: string;
}

/** A request to cross-sign the CA certificate `of` with the CA `by`. */
export interface CrossSignOrder {
  readonly type: "cross";
  readonly by: SigningPair;
  readonly of: string;
}

/** A request that creates no certificate. It fails unless the CA chain `by` may sign intermediate CAs. */
export interface CaValidationOrder {
  readonly type: "check";
  readonly by: SigningPair;
}

export type CertificateOrder = LeafOrder | CaOrder | CrossSignOrder | CaValidationOrder;

/** @returns the certificate as PEM */
export type Signer = (order: CertificateOrder) => Promise<string>;
