/** Reads and writes `host:port`. An IPv6 address is in brackets there, and has none as a `host`. */

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Names may have underscores, as those of containers do; IPv6 addresses may have a zone. */
const HOST_PORT =
  /^(?:\[([\da-f.]*:[\da-f:.]+(?:%[\w.-]+)?)\]|(\w(?:[\w.-]{0,252}[\w.])?)):(\d{1,5})$/i;

const PORT = /:(\d+)$/;

/** Validates what a user or another program wrote. @returns `undefined` unless it is a host and a port from 0 to 65535 */
export function parseHostPort(text: string): HostPort | undefined {
  const [, ipv6, name, digits] = HOST_PORT.exec(text) ?? [];
  const [host, port] = [ipv6 ?? name, Number(digits)];
  return host === undefined || port > 65_535 ? undefined : { host, port };
}

/** Splits an address that was validated before, a `Host` header or a socket's peer. @param port used when it has none */
export function splitHostPort(address: string, port = 0): HostPort {
  return { host: hostOf(address), port: portOf(address) ?? port };
}

/** `::1` of `[::1]:7400` and of `[::1]`. */
export function hostOf(address: string): string {
  return withoutBrackets(withoutPort(address));
}

export function portOf(address: string): number | undefined {
  const digits = PORT.exec(address)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** `[::1]` of `[::1]:7400`: the host as URLs have it. */
export function withoutPort(address: string): string {
  return address.replace(PORT, "");
}

export function withoutBrackets(host: string): string {
  return host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
}

export function joinHostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether a port at this address listens on all interfaces. */
export function isWildcard(address: string): boolean {
  return ["0.0.0.0", "::"].includes(hostOf(address));
}

/** Whether two listeners would compete for connections. */
export function overlaps(one: string, other: string): boolean {
  if (portOf(one) !== portOf(other)) return false;
  return hostOf(one) === hostOf(other) || isWildcard(one) || isWildcard(other);
}

/** Whether a listener was bound to another port than the configured one. Port 0 allows any port. */
export function isPortMoved(configured: string, bound: string): boolean {
  return ![0, portOf(bound)].includes(portOf(configured));
}
