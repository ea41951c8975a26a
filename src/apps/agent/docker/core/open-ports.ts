import { MAX_PORTS } from "../../../../shared/core/validate-instance.ts";
import type { Container } from "./container.ts";

/** The last word of a label `port` that also registers the other ports on which the container listens. */
export const AUTO_PORTS = "auto";

/** From this number on, a port may have been chosen by the kernel, in which case no caller knows it. */
export const FIRST_EPHEMERAL_PORT = 32_768;

/** Leaves room for lower ports in a program that keeps opening random ones. gRPC's usual 50051 is in that range too. */
const MAX_EPHEMERAL_PORTS = 6;

/** The ports on which a container listens at an address other than loopback. */
export interface OpenPorts {
  readonly tcp: readonly number[];
  readonly udp: readonly number[];
}

export const NO_OPEN_PORTS: OpenPorts = { tcp: [], udp: [] };

/**
 * Returns the open ports to register next. A port stays registered until its process exits, because removing it would
 * need a new registration, which ends the connections to all ports.
 */
export function portsToAdd(
  { otherNetworks }: Container,
  registered: readonly number[],
  { tcp, udp }: OpenPorts,
): number[] {
  // Callers connect directly to a container without ports, and its first port would cut off their UDP traffic.
  if (registered.length === 0 && udp.length > 0 && otherNetworks.length > 0) return [];
  const isEphemeral = (port: number): boolean => port >= FIRST_EPHEMERAL_PORT;
  const others = tcp.filter((port) => !registered.includes(port)).sort((a, b) => a - b);
  const ephemeralRoom = MAX_EPHEMERAL_PORTS - registered.filter(isEphemeral).length;
  return [
    ...others.filter((port) => !isEphemeral(port)),
    ...others.filter(isEphemeral).slice(0, Math.max(0, ephemeralRoom)),
  ].slice(0, MAX_PORTS - registered.length);
}

/** The ports that a container has opened besides the listed ones. */
export interface FoundPorts {
  /** In the order in which they were found. */
  readonly found: readonly number[];
  readonly verdict?: {
    readonly substitute?: number | undefined;
    readonly lacksDefault?: boolean;
    readonly hasStarted?: boolean;
  };
}

/** Returns the port numbers that callers learn, the default port first. */
export function portsToAnnounce(
  listed: readonly number[],
  { found, verdict }: FoundPorts,
): number[] {
  const substitute = verdict?.substitute;
  return substitute === undefined
    ? [...listed, ...found]
    : [substitute, ...found.filter((port) => port !== substitute)];
}
