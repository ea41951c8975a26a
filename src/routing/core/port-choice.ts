import {
  APP_PORTS_LABEL,
  CONTAINER_PORTS_LABEL,
  DEFAULT_PORT_LABEL,
} from "../../shared/core/agent-labels.ts";
import type { Instance, Port, Protocol } from "../../shared/core/instance.ts";
import { trafficOf } from "../../shared/core/kubernetes-traffic.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { asServed, isFoundPort } from "./found-ports.ts";
import type { LabelSubset } from "./label-subset.ts";

export type TrafficKind = "http" | "grpc" | "tcp";

/** The protocols that can carry each kind of traffic, the best first. */
const PREFERRED_PROTOCOLS: Readonly<Record<TrafficKind, readonly Protocol[]>> = {
  http: ["http1", "http2", "grpc"],
  grpc: ["grpc", "http2"],
  tcp: ["tcp"],
};

/**
 * Chooses the endpoint's port for a kind of traffic.
 * @param name the port name in the service's settings. Without a name, the port with the best protocol is chosen, or
 * else the first port, because many ports are registered without a protocol.
 * @returns `undefined` if no port has that name
 */
export function choosePort(
  ports: readonly Port[],
  traffic: TrafficKind,
  name: string | undefined,
): Port | undefined {
  if (name !== undefined) {
    const named = ports.find((port) => port.name === name);
    return named && asServed(named);
  }
  const first = ports[0];
  if (ports.length === 1) return first;
  for (const wanted of PREFERRED_PROTOCOLS[traffic]) {
    const port = ports.find(({ protocol }) => protocol === wanted);
    if (port !== undefined) return port;
  }
  return first;
}

/** The protocol to use on a port. gRPC servers accept HTTP/2 only, whatever protocol their port registered. */
export function protocolToUse(port: Port, traffic: TrafficKind): Protocol {
  return traffic === "grpc" ? "grpc" : port.protocol;
}

/** The port and instance of a service that a caller addresses. */
export interface CallDestination {
  /** The port number that the application called. */
  readonly calledPort?: number | undefined;
  /** The service that a container has called. That service's containers take the call only at `calledPort`. */
  readonly exactFor?: ServiceKey | undefined;
  /** The name of the instance's port, if an upstream sets one. */
  readonly targetPort?: string | undefined;
  /** The id of the only instance that may be used. */
  readonly instance?: string | undefined;
  /** Returns the instances of a service that the caller may use, whatever a Route selects. Default: all. */
  readonly subsetOf?: (service: ServiceKey) => LabelSubset | undefined;
}

type PortsOf = Pick<Instance, "ports" | "metadata">;

/**
 * The name of the endpoint's port that a destination selects.
 * @param configured the `port` in the caller's settings for the service, which takes precedence over the called number
 * @returns `undefined` to choose by protocol
 */
export function portNameFor(
  endpoint: PortsOf,
  traffic: TrafficKind,
  { calledPort, targetPort, exactFor }: CallDestination,
  configured: string | undefined,
): string | undefined {
  const { ports } = endpoint;
  if (targetPort !== undefined) return targetPort;
  if (configured !== undefined || calledPort === undefined || ports.length === 1) return configured;
  const called = portNumbered(endpoint, trafficOf(endpoint).ports?.get(calledPort) ?? calledPort);
  if (called === undefined) return undefined;
  if (isFoundPort(called) || (exactFor !== undefined && isContainer(endpoint))) return called.name;
  // Ignore a called port that cannot carry the traffic, such as gRPC to an HTTP/1.1 port, if another port can.
  const carries = ({ protocol }: Port): boolean => PREFERRED_PROTOCOLS[traffic].includes(protocol);
  return called.protocol === "tcp" || carries(called) || !ports.some(carries)
    ? called.name
    : undefined;
}

/** Finds a port by the application's own port number. Behind an agent, the registered numbers are the agent's ports. */
function portNumbered({ ports, metadata }: PortsOf, number: number): Port | undefined {
  const own = metadata.get(CONTAINER_PORTS_LABEL) ?? metadata.get(APP_PORTS_LABEL);
  return own === undefined
    ? ports.find(({ port }) => port === number)
    : ports[own.split(",").indexOf(String(number))];
}

export function isContainer({ metadata }: PortsOf): boolean {
  return metadata.has(CONTAINER_PORTS_LABEL);
}

/** Whether a container has called a port that this container of the called service does not have, or an unknown port. */
export function missesContainer(
  service: ServiceKey,
  endpoint: PortsOf,
  destination: CallDestination | undefined,
): boolean {
  if (destination?.exactFor !== service || !isContainer(endpoint)) return false;
  return portNumbered(endpoint, destination.calledPort ?? 0) === undefined;
}

/** Whether a call that selects no port would reach an arbitrary port of this container, or a closed one. */
export function lacksDefaultPort({ metadata, ports }: PortsOf): boolean {
  return ports.length > 1 && metadata.has(DEFAULT_PORT_LABEL);
}

/**
 * Whether a port of a Kubernetes Service leads to a port that the pod has not registered, such as that of its metrics.
 * If no port of the Service leads to a registered one, the registered ports replace them all.
 */
export function isUnregisteredPort(endpoint: PortsOf, servicePort: number): boolean {
  const { ports, isHeadless } = trafficOf(endpoint);
  // The port 80 may only mean that the caller has named none.
  const target =
    ports?.get(servicePort) ?? (isHeadless && servicePort !== 80 ? servicePort : undefined);
  if (ports === undefined || target === undefined) return false;
  const own = applicationPorts(endpoint);
  return !own.includes(target) && [...ports.values()].some((one) => own.includes(one));
}

/** Returns the port numbers on which the application itself listens. */
export function applicationPorts({ ports, metadata }: PortsOf): number[] {
  const own = metadata.get(CONTAINER_PORTS_LABEL) ?? metadata.get(APP_PORTS_LABEL);
  return own?.split(",").map(Number) ?? ports.map(({ port }) => port);
}
