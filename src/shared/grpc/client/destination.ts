export interface Destination {
  /** `host:port` as configured or received from a server; used to verify certificates and in messages. */
  readonly name: string;
  /** One of the addresses of `name`; `name` itself when it was not resolved, and for `unix:/path`. */
  readonly address: string;
}

export interface ReplicaAddress {
  readonly replicaId: string;
  /** `host:port` */
  readonly address: string;
}
