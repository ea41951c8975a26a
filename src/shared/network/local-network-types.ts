export interface NetworkRoute {
  /** The IP address from which this machine would connect. */
  readonly source: string;
  /** Whether the host is this machine. */
  readonly isLocal: boolean;
}

export interface LocalNetwork {
  /** An id shared by exactly the processes that share a loopback interface: up to 16 hex digits, or `""` if unknown. */
  readonly machine: string;
  /** Whether an interface has this IP address. */
  has(ip: string): boolean;
  /** An IP address of this machine besides loopback, if it has one. */
  firstAddress?(): string | undefined;
  /** The IP addresses on which programs listen at a TCP port. Empty or missing where that is unknown. */
  listeningAt?(port: number): Promise<readonly string[]>;
  /** Finds the route to a `host:port`, without sending anything. @throws Error if the host has no address or no route */
  routeTo(destination: string): Promise<NetworkRoute>;
}
