import { DRAINING_RANK, endpointRank } from "../../../../../balancing/core/endpoint-class.ts";
import { CONSUL_NO_PORT_KEY, consulTagsOf } from "../../../../../shared/core/consul-metadata.ts";
import type { Endpoint } from "../../../../../shared/core/endpoint.ts";
import { DEFAULT_WEIGHT } from "../../../../../shared/core/instance.ts";
import type { Random } from "../../../../../shared/core/random.ts";

/** The endpoint fields that DNS answers need. Computed once and reused, because a service may have 10,000 endpoints. */
export interface DnsEndpoint {
  /** An IP address or a host name. */
  readonly host: string;
  readonly isIp: boolean;
  readonly port: number;
  readonly weight: number;
  readonly priority: number;
  /** The instance's tags, in lower case. */
  readonly tags: readonly string[];
}

/** The number of SRV records, with addresses, that fit into a TCP response. Larger services get a random subset. */
const MAX_CHOSEN = 1_000;

/**
 * Returns the endpoints that agents would use, sorted by ascending priority. Draining endpoints are always excluded,
 * because a drain cannot wait for DNS clients.
 */
export function toDnsEndpoints(endpoints: readonly Endpoint[]): DnsEndpoint[] {
  return endpoints
    .filter(
      (endpoint) => endpointRank(endpoint) < DRAINING_RANK && endpoint.address.kind !== "unix",
    )
    .map(({ address, ports, weight, priority, metadata, native }) => ({
      host: address.value,
      isIp: address.kind === "ip",
      port: metadata.has(CONSUL_NO_PORT_KEY) ? 0 : (ports[0]?.port ?? 0),
      weight: metadata.has(CONSUL_NO_PORT_KEY) ? DEFAULT_WEIGHT : weight,
      priority,
      tags: consulTagsOf({ metadata, native }).map((tag) => tag.trim().toLowerCase()),
    }))
    .sort((a, b) => a.priority - b.priority);
}

/**
 * Filters endpoints by tag, and orders them by priority and then by weighted random draw. Most clients use the first
 * record, so an endpoint with twice the weight comes first twice as often.
 * Source: Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006.
 * @param tag `""` for all endpoints
 */
export function selectDnsEndpoints(
  endpoints: readonly DnsEndpoint[],
  tag: string,
  random: Random,
): DnsEndpoint[] {
  const tagged = tag === "" ? endpoints : endpoints.filter(({ tags }) => tags.includes(tag));
  const weighted = tagged.filter(({ weight }) => weight > 0);
  // As in agents, endpoints with weight 0 are used only if there are no others.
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
