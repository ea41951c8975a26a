export interface FaultDescription {
  readonly description: string;
  readonly fix: string;
}

/** A port of a peer that a replica failed to reach in two consecutive checks. */
export interface PortFailure {
  /** The certificate holder of the peer, which is stable when the peer's ID or key changes. */
  readonly holder: string;
  readonly address: string;
  readonly reason: string;
  /** Whether the TCP connection succeeded, which rules out a firewall. */
  readonly isPortOpen?: boolean | undefined;
}

export class TcpConnectError extends Error {}

export interface NatsStatus {
  /** The addresses on which the server should accept connections from peers. */
  readonly openPorts: readonly string[];
  readonly fault?: FaultDescription | undefined;
  /** NATS' explanation of a possibly transient condition, such as a missing leader. */
  readonly natsReason: string;
}

/** A replica's response to a peer's direct (gRPC) health check. */
export interface PeerReport extends NatsStatus {
  readonly unreachable: readonly PortFailure[];
  /** The replica's wall clock when it wrote the report. */
  readonly wallMs?: number | undefined;
  /** How far the reporter's clock is ahead of the receiver's clock. The receiver computes this field. */
  readonly clockOffsetMs?: number | undefined;
}
