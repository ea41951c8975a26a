export interface Destination {
  /** The server's `host:port` before name resolution. Used to verify certificates, and in messages. */
  readonly name: string;
  /** One of the addresses of `name`; `name` itself when it was not resolved, and for `unix:/path`. */
  readonly address: string;
}

export interface ReplicaAddress {
  readonly replicaId: string;
  /** The replica's `host:port`. */
  readonly address: string;
}
