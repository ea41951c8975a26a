import type { ExchangeHandler } from "./exchange.ts";

/** The public ports of an agent at the edge. */
export interface GatewaySettings {
  /** The Route whose rules are exposed. */
  readonly route: { readonly namespace: string; readonly service: string };
  readonly http: string | undefined;
  readonly https: string | undefined;
  /** Paths of PEM files. */
  readonly certificates: readonly { readonly cert: string; readonly key: string }[];
  /** Whether plaintext requests are redirected to HTTPS. */
  readonly redirects: boolean;
  /** Default: that of `https`, or else 443. */
  readonly redirectPort: number | undefined;
  /** Of each port. */
  readonly maxConnections: number;
  readonly headTimeoutMs: number;
  readonly idleTimeoutMs: number;
}

/** What takes the requests of public ports. */
export interface Edge {
  /** @param httpsPort plaintext requests are redirected there. Default: they are served. */
  handler(httpsPort?: number): ExchangeHandler;
  /** Whether the headers in which a peer speaks of earlier clients are believed. */
  trusts(address: string): boolean;
}
