import { coversHost } from "../../../../routing/core/request-match.ts";
import { listenerAllowsRoute, type PlannedListener } from "./listeners.ts";
import {
  type ClusterResources,
  type ConditionProblem,
  type Gateway,
  type GatewayApiRoute,
  keyOf,
  type ObjectReference,
  type Service,
  unsupportedValue,
} from "./objects.ts";
import { tcpPorts } from "./references.ts";
import type { WeirRouteBuilder } from "./route-document.ts";
import type { TranslatedRoute } from "./rules.ts";

/** A Gateway of one of this controller's classes. */
export interface GatewayPlan {
  readonly gateway: Gateway;
  /** Why the whole Gateway is rejected, regardless of its listeners. */
  readonly refusal: ConditionProblem | undefined;
  readonly listeners: readonly PlannedListener[];
  /** The Weir Route for each port that has a served listener. */
  readonly documents: ReadonlyMap<number, WeirRouteBuilder>;
}

export const ROUTE_TOO_LARGE = unsupportedValue(
  "its rules, once for each hostname, exceed what older routes left of the 256 KiB of a Weir Route",
);

/**
 * Attaches a route to the listeners that `reference` selects.
 * @returns the problem if no listener accepts the route
 */
export function attachToGateway(
  cluster: ClusterResources,
  plan: GatewayPlan,
  translated: TranslatedRoute,
  reference: ObjectReference,
): ConditionProblem | undefined {
  const takers = acceptingListeners(cluster, plan, translated.route, reference);
  if ("reason" in takers) return takers;
  if (translated.refusal !== undefined) return translated.refusal;
  const steps = [...plan.documents].map(([port, document]) => {
    const served = takers.filter(({ spec, isServed }) => isServed && spec.port === port);
    const hosts = served.flatMap((listener) => ownHosts(plan, listener, translated.route));
    return hosts.length === 0 ? () => undefined : document.prepare(translated, hosts);
  });
  if (steps.includes(undefined)) return ROUTE_TOO_LARGE;
  for (const step of steps) step?.();
  for (const listener of takers) listener.routes.add(translated.route);
  return undefined;
}

function acceptingListeners(
  cluster: ClusterResources,
  { gateway, listeners, refusal }: GatewayPlan,
  route: GatewayApiRoute,
  { sectionName, port }: ObjectReference,
): PlannedListener[] | ConditionProblem {
  if (refusal !== undefined)
    return {
      reason: "NoMatchingParent",
      message: `the Gateway is not accepted: ${refusal.message}`,
    };
  const named = listeners.filter(
    ({ spec }) => (sectionName ?? spec.name) === spec.name && (port ?? spec.port) === spec.port,
  );
  if (named.length === 0)
    return { reason: "NoMatchingParent", message: "no listener has this sectionName and port" };
  const allowing = named.filter((listener) =>
    listenerAllowsRoute(cluster, gateway, listener, route),
  );
  if (allowing.length === 0) {
    const message = `no listener allows a ${route.kind} of the namespace ${route.metadata.namespace}`;
    return { reason: "NotAllowedByListeners", message };
  }
  const matching = allowing.filter(({ host }) => sharedHosts(host, hostsOf(route)).length > 0);
  if (matching.length === 0)
    return {
      reason: "NoMatchingListenerHostname",
      message: "no listener has one of its hostnames",
    };
  const rivals = matching.map((listener) => rivalOf(listener, route));
  const free = matching.filter((_, i) => rivals[i] === undefined);
  const [rival] = rivals;
  if (free.length > 0 || rival === undefined) return free;
  const message = `the older ${rival.kind} ${keyOf(rival)} has one of its hostnames`;
  return { reason: "HostnameConflict", message };
}

/** The specification forbids an HTTPRoute and a GRPCRoute to share a hostname on one listener. */
function rivalOf(
  { routes }: PlannedListener,
  { kind, spec: { hostnames = [] } }: GatewayApiRoute,
): GatewayApiRoute | undefined {
  for (const other of routes) {
    const theirs = other.kind === kind ? [] : (other.spec.hostnames ?? []);
    if (theirs.some((host) => sharedHosts(host, hostnames).length > 0)) return other;
  }
  return undefined;
}

function hostsOf({ spec }: GatewayApiRoute): readonly string[] {
  return spec.hostnames?.length ? spec.hostnames : ["*"];
}

/** For each of `hosts` that overlaps with the hostname pattern `own`, returns the narrower of the two. */
function sharedHosts(own: string, hosts: readonly string[]): string[] {
  return hosts.flatMap((host) => {
    if (coversHost(own, host)) return host;
    return coversHost(host, own) ? own : [];
  });
}

/** The route's hostnames that a listener serves. Excludes hostnames covered by a narrower listener on the same port. */
function ownHosts(
  { listeners }: GatewayPlan,
  listener: PlannedListener,
  route: GatewayApiRoute,
): string[] {
  const narrower = listeners.filter(
    ({ spec, host }) =>
      spec.port === listener.spec.port && host !== listener.host && coversHost(listener.host, host),
  );
  return sharedHosts(listener.host, hostsOf(route)).filter(
    (host) => !narrower.some((other) => coversHost(other.host, host)),
  );
}

/** Returns why a Service cannot be the route's parent. Weir's rules apply to all callers and ports of a service. */
export function serviceParentProblem(
  route: GatewayApiRoute,
  service: Service | undefined,
  { port, sectionName, name }: ObjectReference,
): ConditionProblem | undefined {
  if (service === undefined)
    return { reason: "NoMatchingParent", message: `there is no Service ${name}` };
  if (service.metadata.namespace !== route.metadata.namespace)
    return unsupportedValue("a route must be in the namespace of the Service that is its parent");
  if (service.spec.type === "ExternalName")
    return unsupportedValue("a Service of the type ExternalName cannot be a parent");
  if (route.spec.hostnames?.length)
    return unsupportedValue(
      "a route of a Service applies whatever the host is; leave hostnames out",
    );
  const ports = tcpPorts(service);
  const named = ports.filter(
    (one) => (port ?? one.port) === one.port && (sectionName ?? one.name) === one.name,
  );
  if (named.length === 0)
    return { reason: "NoMatchingParent", message: "the Service has no such TCP port" };
  if (named.length < ports.length)
    return unsupportedValue(
      "a route applies to all ports of a Service; leave port and sectionName out",
    );
  return undefined;
}
