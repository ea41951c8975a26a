/** The ports that an agent has found open, although no setting lists them. They follow an instance's listed ports. */
import type { Port } from "../../shared/core/instance.ts";

const NAME_PREFIX = "auto-tcp-";

/** The protocol is unknown, and TCP carries any protocol unchanged. */
export function foundPort(port: number): Port {
  return { name: `${NAME_PREFIX}${port}`, port, protocol: "tcp" };
}

export function isFoundPort({ name }: Port): boolean {
  return name.startsWith(NAME_PREFIX);
}

/**
 * Returns the ports in the form in which they are registered. A caller that names no port takes the first one with the
 * best protocol, so a found port must not be the only TCP port. It gets the first port's protocol in that case.
 */
export function rankedBehindListed(ports: readonly Port[]): readonly Port[] {
  const listed = ports.filter((port) => !isFoundPort(port));
  const [first] = listed;
  if (first === undefined || listed.some(({ protocol }) => protocol === "tcp")) return ports;
  return ports.map((port) => (isFoundPort(port) ? { ...port, protocol: first.protocol } : port));
}

/** Returns a registered port with the protocol that its listener expects. */
export function asServed(port: Port): Port {
  return isFoundPort(port) ? { ...port, protocol: "tcp" } : port;
}
