/** A CA. Both are PEM, the key as PKCS #8. */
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

/** A root signs itself, so `by.cert` is `""`. An issuer may sign only leaves. */
export interface CaOrder extends Certificate {
  readonly type: "root" | "issuer";
  readonly by: SigningPair;
  readonly commonName: string;
  readonly trustDomain: string;
}

/** The subject and key of the CA `of`, vouched for by another CA. */
export interface CrossOrder {
  readonly type: "cross";
  readonly by: SigningPair;
  readonly of: string;
}

/** Signs nothing, and fails with the reason unless the CA, followed by its chain, may sign issuers. */
export interface CheckOrder {
  readonly type: "check";
  readonly by: SigningPair;
}

export type CertificateOrder = LeafOrder | CaOrder | CrossOrder | CheckOrder;

/** @returns the certificate as PEM */
export type Signer = (order: CertificateOrder) => Promise<string>;
