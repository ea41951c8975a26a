/** The addresses of this machine. */
export interface LocalNetwork {
  /** Whether an interface has this IP address. */
  has(ip: string): boolean;
  /**
   * The IP address from which this machine would connect to `host:port`. Nothing is sent there.
   * @throws Error when the host has no address, or no route leads to it.
   */
  sourceFor(destination: string): Promise<string>;
}
