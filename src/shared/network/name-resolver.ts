export interface NameResolver {
  /** IPv4 and IPv6 addresses, without brackets. @throws Error when the host has none, or no resolver answers */
  addresses(host: string): Promise<readonly string[]>;
}
