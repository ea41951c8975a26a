import type { Catalog } from "../../../../api/registry-service.ts";
import type { ServiceView } from "../../../../discovery/core/service-view.ts";
import {
  CONSUL_CHECKS_KEY,
  registeredConsulNameOf,
  tagsOf,
} from "../../../../shared/core/consul-metadata.ts";
import { hasNonAsciiCharacters } from "../../../../shared/core/consul-names.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import {
  EndpointIndex,
  iterateServiceEndpoints,
  type ServiceEndpointEntry,
} from "../../reads/endpoint-index.ts";
import { jsonObject } from "../../reads/long-text.ts";
import { TurnPacer } from "../../reads/pace.ts";
import { hostOfInstance, nodeView, toConsulInstance } from "./consul-views.ts";
import { type CatalogNode, fromNative } from "./registration.ts";

/** Indexes for Consul's cross-service lists, so that a query's cost is proportional to its response. */
export class CatalogIndexes {
  /** Indexes each instance by a JSON array of its Consul name and its tags. */
  readonly #byName = new EndpointIndex(({ service }, endpoint) => [
    JSON.stringify([registeredConsulNameOf(endpoint, service) ?? service, ...tagsOf(endpoint)]),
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

  async names(catalog: Catalog): Promise<TagsByName> {
    const names = new TagsByName();
    await new TurnPacer().each(await this.#byName.terms(catalog), (term) => {
      const [name = "", ...tags] = JSON.parse(term) as string[];
      names.add(name, tags);
    });
    return names;
  }

  /** @returns the sorted node names, and a function that builds the entry for a name */
  async nodes(
    catalog: Catalog,
  ): Promise<[string[], (name: string) => ReturnType<typeof nodeView>]> {
    const given = (await this.#byCatalogNode.terms(catalog))
      .sort()
      .map((term) => JSON.parse(term) as CatalogNode);
    const byName = new Map(given.map((node) => [node.name, node]));
    const names = await new TurnPacer().sorted(await this.#byNode.terms(catalog), (a, b) => a < b);
    return [names, (name) => nodeView(byName.get(name) ?? name)];
  }

  at(catalog: Catalog, node: string): Promise<ServiceEndpointEntry[]> {
    return this.#byNode.find(catalog, node);
  }

  /**
   * Returns a superset of the instances with a check in `status`, in the same order at every replica.
   * @param status a check status, or `any`
   */
  async withStatus(catalog: Catalog, status: string): Promise<Iterable<ServiceEndpointEntry>> {
    if (status !== "any" && status !== "passing") return this.#byTrouble.find(catalog, status);
    return iterateServiceEndpoints(
      await new TurnPacer().sorted(catalog.services(), (a, b) => a.key < b.key),
    );
  }
}

/** The response of `/v1/catalog/services`. */
export class TagsByName {
  readonly #all = new Map<string, Set<string>>();

  add(name: string, tags: readonly string[]): void {
    const known = this.#all.get(name) ?? new Set();
    this.#all.set(name, known);
    for (const tag of tags) known.add(tag);
  }

  /** Serializes names and tags in sorted order, so that every replica returns the same body. */
  json(): Promise<Buffer> {
    return jsonObject(
      [...this.#all.keys()].sort(),
      (name) => [[name, [...(this.#all.get(name) ?? [])].sort()]],
      new TurnPacer(),
    );
  }
}

/**
 * Returns the instances with this Consul name (case-insensitive), plus instances registered through other APIs. If no
 * instance has this Consul name, returns all instances of `views`.
 */
export function instancesNamed(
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

export function jsonBuffer(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function catalogNodeOf({ native }: Endpoint): CatalogNode | undefined {
  return native?.includes('"node":{') ? fromNative(native)?.node : undefined;
}
