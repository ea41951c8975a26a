import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import {
  type CallDestination,
  choosePort,
  isUnregisteredPort,
  missesContainer,
  portNameFor,
  type TrafficKind,
} from "../../routing/core/port-choice.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { Port } from "../../shared/core/instance.ts";
import type { UpstreamService } from "./upstream-service.ts";

/**
 * Returns the instance with this id, regardless of its weight and priority. Returns `undefined` if the instance is
 * unhealthy, or is draining and has been replaced.
 */
export function usableInstance(service: UpstreamService, id: string): EndpointLoad | undefined {
  const load = service.loadOf(id);
  if (load === undefined || !service.allows(load.endpoint)) return undefined;
  const { state } = load.endpoint;
  if (state === "unhealthy" || isReplacedByStandby(service, load)) return undefined;
  if (state !== "draining") return load;
  service.catchUp(load);
  return service.candidates.includes(load) ? load : undefined;
}

/** Whether a draining instance may be stopped, although the service has no other instance of its own. */
export function isReplacedByStandby(service: UpstreamService, { endpoint }: EndpointLoad): boolean {
  if (endpoint.state !== "draining") return false;
  const isTcp = endpoint.ports.some(({ protocol }) => protocol === "tcp");
  return service.standby?.firstUsable(isTcp ? "tcp" : "http") !== undefined;
}

/** Whether an instance with the selected port can accept a new connection in any group, or is being replaced. */
export function hasUsableDestination(
  service: UpstreamService,
  destination: CallDestination,
): boolean {
  const { instance, targetPort } = destination;
  const loads = instance === undefined ? service.candidates : [usableInstance(service, instance)];
  const hasPort = (endpoint: Endpoint): boolean =>
    endpoint.ports.some(({ name }) => name === (targetPort ?? name)) &&
    !missesContainer(service.key, endpoint, destination);
  return (
    loads.some((load) => load && hasPort(load.endpoint)) ||
    service.awaitsReplacement(
      undefined,
      (one) => one.id === (instance ?? one.id) && hasPort(one),
    ) ||
    (instance === undefined &&
      service.standby
        ?.carrying("tcp")
        .some((group) => hasUsableDestination(group.service, { targetPort })) === true)
  );
}

/**
 * Returns the port for a connection of unknown protocol, even from an unusable instance; `undefined` if the service has
 * no instances at all.
 */
export function portForNewConnection(
  service: UpstreamService,
  destination: CallDestination = {},
): Port | undefined {
  const [any] = service.loads;
  const portOf = (endpoint: Endpoint): Port | undefined =>
    missesContainer(service.key, endpoint, destination)
      ? undefined
      : choosePort(
          endpoint.ports,
          "http",
          portNameFor(endpoint, "http", destination, service.settings.port),
        );
  const load = service.loadOf(destination.instance ?? "") ?? service.candidates[0] ?? any;
  const port = load && portOf(load.endpoint);
  if (port !== undefined) return port;
  const others = [
    ...service.candidates.map(({ endpoint }) => endpoint),
    ...service.restarts.awaited,
  ];
  return (
    others.map(portOf).find((one) => one !== undefined) ??
    service.standby?.ports.meantBy({ traffic: "http", destination }) ??
    service.standby
      ?.carrying("http")
      .map((group) => portForNewConnection(group.service, destination))
      .find((one) => one !== undefined)
  );
}

/** Returns the type of traffic that the service's default port carries. */
export function usualTraffic(service: UpstreamService): TrafficKind {
  return portForNewConnection(service)?.protocol === "tcp" ? "tcp" : "http";
}

/** Why the selected instance or port cannot be used; `undefined` if the selection is not the cause. */
export function whyNoDestination(
  service: UpstreamService,
  { instance, targetPort, calledPort, exactFor }: CallDestination = {},
  picked?: EndpointLoad,
): string | undefined {
  const { key } = service;
  if (instance !== undefined && usableInstance(service, instance) === undefined) {
    const { endpoint } = service.loadOf(instance) ?? {};
    if (endpoint === undefined)
      return `${key} has no instance ${instance}; start it, or correct the upstream`;
    return service.allows(endpoint)
      ? `the instance ${instance} of ${key} is ${endpoint.state}`
      : undefined;
  }
  if (picked && missesContainer(key, picked.endpoint, { calledPort, exactFor }))
    return `the container ${picked.endpoint.id} of ${key} has not registered the called port; check its label weir.mesh/port`;
  if (picked && lacksServicePort(service, picked.endpoint, { targetPort, calledPort }))
    return `the port ${calledPort} of the Service ${key} leads to a port that ${picked.endpoint.id} has not registered; add it to the annotation weir.mesh/port`;
  const names = picked?.endpoint.ports.map(({ name }) => name);
  if (targetPort === undefined || names === undefined || names.includes(targetPort))
    return undefined;
  return `the instance ${picked?.endpoint.id} of ${key} has no port "${targetPort}", only: ${names.join(", ")}; correct the upstream`;
}

/** Whether a container, or a pod that uses a Kubernetes Service, has called a port for which this endpoint has no counterpart. */
export function lacksServicePort(
  { key, settings }: UpstreamService,
  endpoint: Endpoint,
  destination: CallDestination | undefined,
): boolean {
  if (missesContainer(key, endpoint, destination)) return true;
  if (settings.place === undefined || destination?.calledPort === undefined) return false;
  return (
    (destination.targetPort ?? settings.port) === undefined &&
    isUnregisteredPort(endpoint, destination.calledPort)
  );
}
