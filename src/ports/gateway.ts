import type { CertificateState } from "../core/model/gateway-report.ts";
import type { ExchangeHandler } from "./exchange.ts";

/** The Route whose rules a port exposes. */
export interface ExposedRoute {
  readonly namespace: string;
  readonly service: string;
}

/** Paths of PEM files. */
export interface PublicCertificate {
  readonly cert: string;
  readonly key: string;
  /** A name or `*.example.com`. It is shown to clients that ask for this, whatever names it has. */
  readonly host?: string | undefined;
}

/** One port of a gateway. */
export interface PublicPort {
  readonly listen: string;
  readonly route: ExposedRoute;
  readonly scheme: "http" | "https";
  readonly certificates: readonly PublicCertificate[];
  /** Whether the hosts of its Route get certificates by ACME. */
  readonly takesIssued?: boolean;
  /** Whether its requests are redirected to HTTPS. */
  readonly redirects: boolean;
  /** The setting that gave its address, for errors. */
  readonly flag: string;
}

/** The public ports of an agent at the edge. */
export interface GatewaySettings {
  /** One that redirects comes after the port for HTTPS. */
  readonly ports: readonly PublicPort[];
  /** Default: that of the first port for HTTPS, or else 443. */
  readonly redirectPort: number | undefined;
  /** The address of a port with only `/ready` and `/metrics`. */
  readonly probes: string | undefined;
  /** Of each port. */
  readonly maxConnections: number;
  readonly headTimeoutMs: number;
  readonly idleTimeoutMs: number;
  /** Networks whose connections begin with a PROXY header. */
  readonly proxyProtocol: readonly string[];
  readonly acme: AcmeSettings | undefined;
}

/** The authority that issues a gateway's certificates. */
export interface AcmeSettings {
  readonly directory: string;
  readonly email: string | undefined;
  /** A file with the CAs of the directory's server. Default: those of the system. */
  readonly ca: string | undefined;
}

/** What every process of a gateway serves for ACME. */
export interface Issued {
  /** In PEM. */
  readonly certificates: readonly { readonly cert: string; readonly key: string }[];
  readonly challenges: readonly { readonly token: string; readonly answer: string }[];
}

/** The certificates of open public ports. */
export interface PublicCertificates {
  useIssued(issued: Issued): void;
  /** Whether the port that takes issued certificates has a file for this name or wildcard that is not about to expire. */
  hasFileFor(host: string, wallMs: number): boolean;
  /** Of the files. */
  states(): CertificateState[];
}

/** What takes the requests of public ports. */
export interface Edge {
  /** @param httpsPort plaintext requests are redirected there. Default: they are served. */
  handler(route: ExposedRoute, httpsPort?: number): ExchangeHandler;
  /** Whether the headers in which a peer speaks of earlier clients are believed. */
  trusts(address: string): boolean;
  /** Whether a peer begins its connections with a PROXY header. Default: none does. */
  readonly isBalancer?: (address: string) => boolean;
}
