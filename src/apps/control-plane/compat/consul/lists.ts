import type { ServiceCatalog } from "../../../../api/registry-service.ts";
import type { ServiceView } from "../../../../discovery/core/service-view.ts";
import { listAmong, listFor, type Reader } from "../../../../discovery/view-lists.ts";
import {
  CONSUL_CHECKS_KEY,
  consulTagsOf,
  registeredConsulNameOf,
} from "../../../../shared/core/consul-metadata.ts";
import { hasNonAsciiCharacters } from "../../../../shared/core/consul-names.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import {
  EndpointIndex,
  iterateServiceEndpoints,
  type ServiceEndpointEntry,
} from "../../reads/endpoint-index.ts";
import { buildJsonObject } from "../../reads/long-text.ts";
import {
  buildNodeView,
  type ConsulInstanceView,
  hostOfInstance,
  toConsulInstance,
} from "./consul-views.ts";
import { type CatalogNode, decodeConsulNative } from "./registration.ts";

/** Indexes for Consul's cross-service lists, so that a query's cost is proportional to its response. */
export class CatalogIndexes {
  /** Indexes each instance by a JSON array of its Consul name and its tags. */
  readonly #byName = new EndpointIndex(({ service }, endpoint) => [
    JSON.stringify([
      registeredConsulNameOf(endpoint, service) ?? service,
      ...consulTagsOf(endpoint),
    ]),
  ]);
  readonly #byNode = new EndpointIndex((_view, endpoint) => [
    catalogNodeOf(endpoint)?.name ?? hostOfInstance(endpoint.address),
  ]);
  readonly #byCatalogNode = new EndpointIndex((_view, endpoint) =>
    [catalogNodeOf(endpoint) ?? []].flat().map((node) => JSON.stringify(node)),
  );
  readonly #byTrouble = new EndpointIndex((view, endpoint) => {
    if (endpoint.state === "healthy" && !endpoint.metadata.has(CONSUL_CHECKS_KEY)) return [];
    const { nodeChecks, checks } = toConsulInstance({ view, endpoint }, false);
    return [...new Set([...nodeChecks, ...checks].map(({ Status }) => Status))].filter(
      (status) => status !== "passing",
    );
  });

  async names(catalog: ServiceCatalog): Promise<ServiceTagsResponse> {
    const names = new ServiceTagsResponse();
    await new EventLoopPacer().each(await this.#byName.terms(catalog), (term) => {
      const [name = "", ...tags] = JSON.parse(term) as string[];
      names.add(name, tags);
    });
    return names;
  }

  /** @returns the sorted node names, and a function that builds the entry for a name */
  async nodes(
    catalog: ServiceCatalog,
  ): Promise<[string[], (name: string) => ReturnType<typeof buildNodeView>]> {
    const given = (await this.#byCatalogNode.terms(catalog))
      .sort()
      .map((term) => JSON.parse(term) as CatalogNode);
    const byName = new Map(given.map((node) => [node.name, node]));
    const names = await new EventLoopPacer().sorted(
      await this.#byNode.terms(catalog),
      (a, b) => a < b,
    );
    return [names, (name) => buildNodeView(byName.get(name) ?? name)];
  }

  at(catalog: ServiceCatalog, node: string): Promise<ServiceEndpointEntry[]> {
    return this.#byNode.find(catalog, node);
  }

  /**
   * Returns a superset of the instances with a check in `status`, in the same order at every replica.
   * @param status a check status, or `any`
   */
  async withStatus(
    catalog: ServiceCatalog,
    status: string,
  ): Promise<Iterable<ServiceEndpointEntry>> {
    if (status !== "any" && status !== "passing") return this.#byTrouble.find(catalog, status);
    return iterateServiceEndpoints(
      await new EventLoopPacer().sorted(catalog.services(), (a, b) => a.key < b.key),
    );
  }
}

/** The response of `/v1/catalog/services`. */
export class ServiceTagsResponse {
  readonly #all = new Map<string, Set<string>>();

  add(name: string, tags: readonly string[]): void {
    const known = this.#all.getOrInsertComputed(name, () => new Set());
    for (const tag of tags) known.add(tag);
  }

  /** Serializes names and tags in sorted order, so that every replica returns the same body. */
  json(): Promise<Buffer> {
    return buildJsonObject([...this.#all.keys()].sort(), (name) =>
      [...(this.#all.get(name) ?? [])].sort(),
    );
  }
}

/**
 * Returns the instances with this Consul name (case-insensitive), plus instances registered through other APIs. If no
 * instance has this Consul name, the name is treated as the service's mesh name. A non-ASCII name matches only Consul
 * names.
 */
export function findByConsulName(
  views: readonly ServiceView[],
  name: string,
): ServiceEndpointEntry[] {
  const all = [...iterateServiceEndpoints(views)];
  const wanted = name.toLowerCase();
  const nameOf = ({ view, endpoint }: ServiceEndpointEntry) =>
    registeredConsulNameOf(endpoint, view.service)?.toLowerCase();
  if (hasNonAsciiCharacters(name)) return all.filter((one) => nameOf(one) === wanted);
  return all.some((one) => nameOf(one) === wanted)
    ? all.filter((one) => (nameOf(one) ?? wanted) === wanted)
    : all;
}

/** An instance with its share of a split, if one applies. */
export interface ListedInstance extends ServiceEndpointEntry {
  readonly share?: number | undefined;
}

/**
 * Omits the instances that should get no requests, even those in Consul's maintenance mode, because clients such as Spring
 * Cloud Consul ignore the checks by default.
 * @param isSelected the query's own selection by tags or a filter, if it has one
 * @param wantsPassing whether an instance with a warning is useless to the client, so that others must take its place
 */
export async function listedForCaller(
  found: readonly ServiceEndpointEntry[],
  reader: Reader,
  isSelected: ((instance: ConsulInstanceView) => boolean) | undefined,
  wantsPassing: boolean,
): Promise<ListedInstance[]> {
  const selected: ServiceEndpointEntry[] = [];
  await new EventLoopPacer().each(found, (one) => {
    const { state, metadata } = one.endpoint;
    const hasWarning =
      state !== "unhealthy" && metadata.get(CONSUL_CHECKS_KEY)?.includes("warning");
    if (wantsPassing && hasWarning) return;
    if (isSelected?.(toConsulInstance(one, true)) !== false) selected.push(one);
  });
  return [...Map.groupBy(selected, ({ view }) => view)].flatMap(([view, instances]) => {
    const endpoints = instances.map(({ endpoint }) => endpoint);
    const { shares } = listAmong(reader, view, endpoints, isSelected !== undefined);
    return endpoints
      .filter(({ id }) => shares.has(id))
      .map((endpoint) => ({ view, endpoint, share: shares.get(endpoint.id) }));
  });
}

/** Whether an instance has left the lists without any change of its checks, as a retired version or an idle backup has. */
export function isWithdrawn({ view, endpoint }: ServiceEndpointEntry, reader: Reader): boolean {
  const { shares } = listFor(reader, view);
  return (endpoint.state === "healthy" || endpoint.state === "suspect") && !shares.has(endpoint.id);
}

export function jsonBuffer(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function catalogNodeOf({ native }: Endpoint): CatalogNode | undefined {
  return native?.includes('"node":{') ? decodeConsulNative(native)?.node : undefined;
}
