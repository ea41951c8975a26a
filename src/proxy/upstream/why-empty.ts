import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { isForOtherNode } from "../../balancing/core/pod-locality.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import { isFoundPort } from "../../routing/core/found-ports.ts";
import { lacksDefaultPort } from "../../routing/core/port-choice.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Endpoint, EndpointState } from "../../shared/core/endpoint.ts";
import type { PodPlace } from "../../shared/core/kubernetes-traffic.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { plaintextRefusalText, type Transport } from "./transport.ts";

interface Service {
  readonly key: ServiceKey;
  readonly transport: Transport;
  readonly settings: { readonly port?: string; readonly place?: PodPlace };
  readonly loads: Iterable<EndpointLoad>;
  readonly candidates: readonly EndpointLoad[];
  readonly isAwaitingReplacement: boolean;
  readonly externalAccess?: object | undefined;
  readonly standby?: { readonly groups: readonly { readonly advice: string }[] } | undefined;
  readonly forbidden: Endpoint | undefined;
  targetOf(endpoint: Endpoint, traffic: "http", port?: string): AttemptTarget | undefined;
}

export function explainNoEndpoints(service: Service): string {
  const why = explainLocalEndpoints(service);
  const advice = service.standby?.groups[0]?.advice;
  return advice === undefined ? why : `${why}; ${advice}`;
}

function explainLocalEndpoints(service: Service): string {
  const { key, candidates, forbidden } = service;
  if (service.isAwaitingReplacement)
    return `the last instance of ${key} is restarting, and its replacement is not healthy yet; check the instance, or raise the timeout`;
  const portless = candidates.find(({ endpoint }) => !service.targetOf(endpoint, "http"));
  if (portless !== undefined) {
    const { id, ports } = portless.endpoint;
    const names = ports.map(({ name }) => name).join(", ");
    return `endpoint ${id} of ${key} has no port "${service.settings.port}", only: ${names}; correct the service's port in the settings`;
  }
  if (forbidden !== undefined) return `${key}: ${explainForbidden(forbidden, service)}`;
  const { place } = service.settings;
  if (place && [...service.loads].some((load) => isForOtherNode(load, place)))
    return `${key} has internalTrafficPolicy: Local, and no ready pod on the node ${place.node}; start one there`;
  return explainStates(service);
}

function explainStates(service: Service): string {
  const { key } = service;
  const counts = new Map<EndpointState | "in maintenance", number>();
  for (const { endpoint } of service.loads) {
    const state = endpoint.isInMaintenance ? "in maintenance" : endpoint.state;
    counts.set(state, (counts.get(state) ?? 0) + 1);
  }
  if (counts.size === 0) {
    if (service.externalAccess)
      return `this release cannot read the ExternalService ${key}; upgrade it`;
    return `${key} has no endpoints: ${service.transport.whyAbsent ?? "no instance is registered; start one, or check the name"}`;
  }
  if (service.externalAccess && counts.has("in maintenance"))
    return `all endpoints of the ExternalService ${key} have the weight 0; raise a weight`;
  const states = [...counts].map(([state, count]) => `${count} ${state}`).join(", ");
  const advice = counts.has("in maintenance")
    ? "start another instance, or end the maintenance"
    : "check why its instances fail their probes";
  return `no endpoint of ${key} can take requests (${states}): ${advice}`;
}

/** Like `explainNoEndpoints`, but also considers the port or subset that a rule selected. */
export function explainUnroutable(service: Service, decision: RoutingDecision | undefined): string {
  if (decision?.backend.why !== undefined) return decision.backend.why;
  const port = decision?.port;
  const lacks = ({ endpoint }: EndpointLoad) => !service.targetOf(endpoint, "http", port);
  const portless = port === undefined ? undefined : service.candidates.find(lacks)?.endpoint;
  if (portless !== undefined)
    return `endpoint ${portless.id} of ${service.key} has no port "${port}", which a rule names; correct the route`;
  const unsure = service.candidates.find(({ endpoint }) => lacksDefaultPort(endpoint))?.endpoint;
  if (unsure !== undefined && (port ?? service.settings.port) === undefined)
    return `the container ${unsure.id} of ${service.key} has opened no listed port, and no setting selects among ${unsure.ports
      .filter(isFoundPort)
      .map(({ name }) => name)
      .join(", ")}; write the right one first in its label weir.mesh/port`;
  if (decision?.backend.subset === undefined || service.candidates.length === 0)
    return explainNoEndpoints(service);
  const { backend, rule, rules } = decision;
  return `the rule ${rule.name} of ${rules.service} sends the request to ${backend.name}, where no instance can take it; start one, or change the route`;
}

export function explainForbidden(endpoint: Endpoint, { key, transport }: Service): string {
  const { id, address } = endpoint;
  if (transport.refuses(endpoint)) return plaintextRefusalText(key, endpoint);
  const ofImport = transport.whyImportRefused(endpoint);
  if (ofImport !== undefined)
    return `endpoint ${id} cannot be used, because ${ofImport}; check \`weir regions\``;
  if (address.kind !== "unix")
    return `endpoint ${id} is at ${address.value} of another machine, which cannot be reached from here; register it with an address of that machine (--address)`;
  return `endpoint ${id} is at the unix socket ${address.value}, which this agent may not use; if it should, add the path to unixSockets in its settings`;
}
