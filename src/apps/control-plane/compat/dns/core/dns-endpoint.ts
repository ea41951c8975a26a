import { DRAINING, endpointClass } from "../../../../../core/balancing/endpoint-class.ts";
import { NO_PORT, tagsOf } from "../../../../../core/consul/consul-metadata.ts";
import type { Endpoint } from "../../../../../core/model/endpoint.ts";
import { DEFAULT_WEIGHT } from "../../../../../core/model/instance.ts";
import type { Random } from "../../../../../core/model/random.ts";

/** What DNS tells of an endpoint. Made once for many answers, because a service may have ten thousand. */
export interface DnsEndpoint {
  /** An IP address or a host name. */
  readonly host: string;
  readonly isIp: boolean;
  readonly port: number;
  readonly weight: number;
  readonly priority: number;
  /** In lower case. */
  readonly tags: readonly string[];
}

/**
 * An answer by TCP has room for as many SRV records with their addresses. Of a larger service, each answer tells of
 * others.
 */
const MAX_CHOSEN = 1_000;

/**
 * Those that agents would choose, the lowest priority first. None that drains, not even the last one: clients of DNS cannot
 * be waited for.
 */
export function dnsEndpoints(endpoints: readonly Endpoint[]): DnsEndpoint[] {
  return endpoints
    .filter((endpoint) => endpointClass(endpoint) < DRAINING && endpoint.address.kind !== "unix")
    .map(({ address, ports, weight, priority, metadata, native }) => ({
      host: address.value,
      isIp: address.kind === "ip",
      port: metadata.has(NO_PORT) ? 0 : (ports[0]?.port ?? 0),
      weight: metadata.has(NO_PORT) ? DEFAULT_WEIGHT : weight,
      priority,
      tags: tagsOf({ metadata, native }).map((tag) => tag.trim().toLowerCase()),
    }))
    .sort((a, b) => a.priority - b.priority);
}

/**
 * Those with a tag, in the order for one answer: by priority, and else by lot. Most clients take the first one, so one with
 * twice the weight comes first twice as often.
 * Source: Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006.
 *
 * @param tag `""` for all
 */
export function chosenEndpoints(
  endpoints: readonly DnsEndpoint[],
  tag: string,
  random: Random,
): DnsEndpoint[] {
  const tagged = tag === "" ? endpoints : endpoints.filter(({ tags }) => tags.includes(tag));
  const weighted = tagged.filter(({ weight }) => weight > 0);
  // As for agents, one with weight 0 serves when no other one can.
  return some(weighted.length > 0 ? weighted : tagged, random)
    .map((endpoint) => ({ endpoint, turn: -Math.log(1 - random()) / Math.max(1, endpoint.weight) }))
    .sort((a, b) => a.endpoint.priority - b.endpoint.priority || a.turn - b.turn)
    .map(({ endpoint }) => endpoint);
}

function some(endpoints: readonly DnsEndpoint[], random: Random): readonly DnsEndpoint[] {
  if (endpoints.length <= MAX_CHOSEN) return endpoints;
  const masters = endpoints.filter(({ priority }) => priority === endpoints[0]?.priority);
  const start = Math.floor(random() * masters.length);
  const rotated = [...masters.slice(start), ...masters.slice(0, start)];
  return [...rotated, ...endpoints.slice(masters.length)].slice(0, MAX_CHOSEN);
}
