import type { CertificateState } from "../shared/core/gateway-report.ts";
import type { ExchangeHandler } from "./exchange.ts";

export interface GatewayRouteRef {
  readonly namespace: string;
  readonly service: string;
}

/** The paths of a certificate and its key, in PEM format. */
export interface PublicCertificateFiles {
  readonly cert: string;
  readonly key: string;
  /** A host name or wildcard. Clients that request this host get the certificate, even if it lists other names. */
  readonly host?: string | undefined;
}

export interface PublicPort {
  readonly listen: string;
  readonly route: GatewayRouteRef;
  readonly scheme: "http" | "https";
  readonly certificates: readonly PublicCertificateFiles[];
  /** Whether the port obtains certificates for its Route's hosts through ACME. */
  readonly takesIssued?: boolean;
  /** Whether the port redirects its requests to HTTPS. */
  readonly redirects: boolean;
  /** The name of the setting that supplied the address, for error messages. */
  readonly flag: string;
}

export interface GatewaySettings {
  /** A port that redirects to HTTPS is listed after the HTTPS port. */
  readonly ports: readonly PublicPort[];
  /** The target port of HTTPS redirects. Defaults to the first HTTPS port, or else 443. */
  readonly redirectPort: number | undefined;
  /** The address of a port with only `/ready` and `/metrics`. */
  readonly probes: string | undefined;
  /** The connection limit for each port. */
  readonly maxConnections: number;
  readonly headTimeoutMs: number;
  readonly idleTimeoutMs: number;
  /** Networks whose connections begin with a PROXY header. */
  readonly proxyProtocol: readonly string[];
  readonly acme: AcmeSettings | undefined;
}

export interface AcmeSettings {
  readonly directory: string;
  readonly email: string | undefined;
  /** A file with the CAs that verify the ACME server. Defaults to the system's CAs. */
  readonly ca: string | undefined;
}

/** The ACME certificates and challenge responses that every process of a gateway serves. */
export interface AcmeCertificateState {
  /** The certificates and keys in PEM format. */
  readonly certificates: readonly { readonly cert: string; readonly key: string }[];
  readonly challenges: readonly { readonly token: string; readonly answer: string }[];
}

export interface PublicCertificates {
  useIssued(issued: AcmeCertificateState): void;
  /** Whether the ACME port has a certificate file for `host` (a name or wildcard) that does not expire soon. */
  hasFileFor(host: string, wallMs: number): boolean;
  /** Returns the states of the certificates that are loaded from files. */
  states(): CertificateState[];
}

/** Provides the request handlers and proxy trust rules for a gateway's public ports. */
export interface GatewayPortHandlers {
  /** @param httpsPort if set, plaintext requests are redirected to this port instead of being served. */
  handler(route: GatewayRouteRef, httpsPort?: number): ExchangeHandler;
  /** Whether to trust a peer's forwarding headers, such as X-Forwarded-For. */
  trusts(address: string): boolean;
  /** Whether a peer starts its connections with a PROXY header. Defaults to `false` for all peers. */
  readonly isBalancer?: (address: string) => boolean;
}
