import { isRefusedHost, type RouteTable } from "../../routing/core/match.ts";
import { hostName } from "../../routing/core/request-match.ts";
import type { NamedService } from "../../routing/core/upstream.ts";
import { portOf, withoutPort } from "../../shared/core/host-port.ts";
import { isName, serviceKey } from "../../shared/core/names.ts";
import { ambiguousNameMessage } from "../../shared/core/own-namespace.ts";
import { PUBLIC_REQUEST_HEADER, publicErrorMessage } from "../core/public-request.ts";
import type { DirectResponse, Exchange, ReasonFlag } from "../exchange.ts";

/** Requests that came through a gateway get a generic message. */
export function inboundErrorMessage(
  exchange: Exchange,
  { status, reason, message }: Pick<DirectResponse, "status" | "reason" | "message">,
): string {
  return exchange.header(PUBLIC_REQUEST_HEADER) === ""
    ? message
    : publicErrorMessage(status, reason);
}

export function unroutedResponse(
  routes: RouteTable,
  exchange: Exchange,
  isAtLocalPort: boolean,
): [status: number, ReasonFlag, message: string] {
  const { host, path, isForAnyHost } = exchange;
  // Uses 502, because the calling program would mistake a 404 for a response from the requested host.
  if (isForAnyHost === true && !isAtLocalPort) return [502, "NR", outsideMesh(host)];
  if (isAtLocalPort || isRefusedHost(routes, host, path)) return [403, "BR", foreignHost(host)];
  return [404, "NR", noRoute(exchange)];
}

/** Uses 502, because a caller would take a 404 for the service's response, and a DELETE for done. */
export function ambiguousNameResponse({
  service,
}: NamedService): [status: number, ReasonFlag, message: string] {
  return [
    502,
    "NR",
    `502: ${ambiguousNameMessage(`${service}.weir`, `${service}.NAMESPACE.weir`)}.`,
  ];
}

/** Returns advice for an unreachable host outside the mesh, in case the caller meant a service. */
export function outsideHostAdvice(host: string): string {
  const name = hostName(host);
  const address = `${name}:${portOf(host) ?? 80}`;
  if (!isName(name))
    return `If it stands for a service, start the agent with --upstream SERVICE=${address}.`;
  return `If it is a service, call it as ${name}.weir, or start the agent with --upstream ${address}.`;
}

export function refusedOutsideHostMessage(address: string): string {
  return (
    `403: ${address} is outside the mesh, and this agent has --refuse-outside-hosts. ` +
    "Declare the host in an ExternalService, and call it as http://SERVICE.weir. " +
    `To keep the host name, declare the endpoint tcp://${address}, and add --upstream SERVICE=${address}/tcp ` +
    "(in a pod, the annotation weir.mesh/upstream)."
  );
}

export function tooManyInFlightMessage(
  { namespace, service }: NamedService,
  ownInFlight: number,
  maxInFlight: number,
): string {
  return (
    `${ownInFlight} requests to ${serviceKey(namespace, service)} are in flight, and this agent has no room for more of them ` +
    `(${maxInFlight} in all): the service is slower than its requests come; look at its instances, and retry later.`
  );
}

function noRoute({ host, path }: Exchange): string {
  return (
    `No route for host "${host}" and path "${path.slice(0, 200)}": use SERVICE.weir or ` +
    "SERVICE.NAMESPACE.weir as the host, or add a route with this pathPrefix to the agent's configuration."
  );
}

/** The error message for a disallowed Host, which guards against DNS rebinding by web pages. */
function foreignHost(host: string): string {
  const name = withoutPort(host);
  return (
    `This agent's routes do not answer to the name "${name}", because any web page could give it to this machine: ` +
    `use an IP address or localhost, or add the name to the agent's settings: routeHosts: ["${name}"]`
  );
}

/** The error message for a non-mesh host. The agent connects only to instances, so it is not an open proxy. */
function outsideMesh(host: string): string {
  const name = withoutPort(host);
  return (
    `"${name}" is not a service of the mesh (SERVICE.weir or SERVICE.NAMESPACE.weir), and this agent connects to nothing else. ` +
    `Name it in no_proxy, so that programs ask it without this agent: no_proxy=${name}. ` +
    outsideHostAdvice(host)
  );
}

export function unknownServiceMessage(
  { namespace, service }: NamedService,
  waitedMs: number,
): string {
  const key = serviceKey(namespace, service);
  return (
    `Service ${key} is not known: no answer about it within ${waitedMs} ms. ` +
    "The control plane may be away, just started or cut off. " +
    `Check the name with "weir services -n ${namespace}", or register an instance: ` +
    `weir register ${service} HOST:PORT -n ${namespace}`
  );
}

export function undecidedHostMessage(host: string): string {
  return (
    `No control plane has said whether ${host} is in the mesh, and a strict mesh does not try plaintext instead. ` +
    "Retry when this pod's agent reaches the control plane. For a host outside the mesh, add its name to no_proxy."
  );
}

export const OVERLOADED_MESSAGE =
  "503: this proxy is overloaded. Retry later, or give the proxy more CPU with --workers.";
