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
  /** With any, it speaks HTTPS. */
  readonly certificates: readonly PublicCertificate[];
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
}

/** What takes the requests of public ports. */
export interface Edge {
  /** @param httpsPort plaintext requests are redirected there. Default: they are served. */
  handler(route: ExposedRoute, httpsPort?: number): ExchangeHandler;
  /** Whether the headers in which a peer speaks of earlier clients are believed. */
  trusts(address: string): boolean;
}
