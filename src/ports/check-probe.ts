/** Inspects ports from outside, without the API. No method rejects. */
export interface CheckProbe {
  /** Which protocol answers at `host:port`, judged by the first bytes. */
  port(address: string): Promise<PortAnswer>;
  /** The certificate of a TLS port; `undefined` when the handshake shows none. */
  certificate(address: string, trust: ProbeTrust): Promise<CertificateFacts | undefined>;
  /** Fetches an HTTP page; `undefined` without a response. */
  page(address: string, path: string): Promise<{ status: number; body: string } | undefined>;
  /** The admin ports that the agents of this machine announce. None is contacted. */
  announcedAgents(): Promise<readonly string[]>;
}

/** How to verify a certificate; by default with the system's CAs and the host in the address. */
export interface ProbeTrust {
  readonly caFile: string | undefined;
  /** The name to expect in the certificate. */
  readonly serverName: string | undefined;
}

/**
 * - `closed`: connection refused. `no-host`, `unroutable`, `timeout`: the host was not reached.
 * - `http1`, `http2`, `tls`: the protocol it speaks. `other`: another protocol. `silent`: accepts connections
 *   but does not respond.
 */
export interface PortAnswer {
  readonly kind:
    | "closed"
    | "no-host"
    | "unroutable"
    | "timeout"
    | "http1"
    | "http2"
    | "tls"
    | "other"
    | "silent";
  /** For people. */
  readonly detail: string;
}

/** Times in milliseconds since 1970. */
export interface CertificateFacts {
  /** The common name, or else the first name. */
  readonly subject: string;
  readonly issuer: string;
  /** Subject alternative names, as the certificate lists them. */
  readonly names: string;
  readonly validFromMs: number;
  readonly validUntilMs: number;
  /** Why it is not valid for the requested host; empty when it is. */
  readonly hostProblem: string;
  /** Why its issuer is not trusted; empty when it is. */
  readonly trustProblem: string;
}
