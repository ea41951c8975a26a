/** An IPv6 `host` is stored without its brackets. */

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Host names may contain underscores, as container names do. IPv6 addresses may have a zone. */
const HOST_PORT =
  /^(?:\[([\da-f.]*:[\da-f:.]+(?:%[\w.-]+)?)\]|(\w(?:[\w.-]{0,252}[\w.])?)):(\d{1,5})$/i;

const PORT = /:(\d+)$/;

/** Parses untrusted input. @returns `undefined` unless the text is a host and a port from 0 to 65535 */
export function parseHostPort(text: string): HostPort | undefined {
  const [, ipv6, name, digits] = HOST_PORT.exec(text) ?? [];
  const [host, port] = [ipv6 ?? name, Number(digits)];
  return host === undefined || port > 65_535 ? undefined : { host, port };
}

/** Splits a validated address, a `Host` header or a socket's peer address. @param port the default port */
export function splitHostPort(address: string, port = 0): HostPort {
  return { host: hostOf(address), port: portOf(address) ?? port };
}

/** Returns the host without port and brackets: `::1` for both `[::1]:7400` and `[::1]`. */
export function hostOf(address: string): string {
  return withoutBrackets(withoutPort(address));
}

export function portOf(address: string): number | undefined {
  const digits = PORT.exec(address)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Strips the port but keeps brackets, as in a URL's host: `[::1]:7400` becomes `[::1]`. */
export function withoutPort(address: string): string {
  return address.replace(PORT, "");
}

export function withoutBrackets(host: string): string {
  return host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
}

export function joinHostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

export function isWildcard(address: string): boolean {
  return ["0.0.0.0", "::"].includes(hostOf(address));
}

/** Whether two listeners would compete for connections. */
export function addressesOverlap(one: string, other: string): boolean {
  if (portOf(one) !== portOf(other)) return false;
  return hostOf(one) === hostOf(other) || isWildcard(one) || isWildcard(other);
}

/** Whether a listener's bound port differs from its configured port. A configured port of 0 allows any port. */
export function hasPortChanged(configured: string, bound: string): boolean {
  return ![0, portOf(bound)].includes(portOf(configured));
}
