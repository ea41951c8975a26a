import type { ServiceCatalog } from "../../../../api/registry-service.ts";
import type { ServiceView } from "../../../../discovery/core/service-view.ts";
import type { Reader } from "../../../../discovery/view-lists.ts";
import type { ListReader } from "../../../../drains/list-reader.ts";
import { BoundedMap } from "../../../../shared/core/bounded-map.ts";
import {
  CONSUL_SERVER_PORT,
  consulNameToServiceKeys,
} from "../../../../shared/core/consul-names.ts";
import { hostOf, joinHostPort } from "../../../../shared/core/host-port.ts";
import { hasMeshCertificate } from "../../../../shared/listener/authorizer.ts";
import { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import { iterateServiceEndpoints, type ServiceEndpointEntry } from "../../reads/endpoint-index.ts";
import { buildJsonArray } from "../../reads/long-text.ts";
import { callerNamespace } from "../caller-namespace.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import { readingServices } from "../named-services.ts";
import type { ConsulResponseCache } from "./consul-response-cache.ts";
import type { ConsulApiOptions, ConsulRoute } from "./consul-route.ts";
import {
  type ConsulInstanceView,
  inDatacenter,
  nodeAndServiceChecks,
  replicaInstanceView,
  SAMPLE_INSTANCE_VIEW,
  serviceCheckEntries,
  toCatalogEntry,
  toConsulInstance,
  toHealthEntry,
  withConsulWeight,
} from "./consul-views.ts";
import {
  CatalogIndexes,
  findByConsulName,
  isWithdrawn,
  jsonBuffer,
  type ListedInstance,
  listedForCaller,
  ServiceTagsResponse,
} from "./lists.ts";
import { callerMachineOf } from "./machines.ts";
import { parseBooleanParameter, QueryFilters } from "./query-filters.ts";

/** An index is built again on demand, so the limit only bounds the memory. */
const MAX_INDEXED_NAMESPACES = 256;

/**
 * The fixed waits of Prometheus' and vmagent's discovery, which need every instance. Prometheus has no user agent of its own.
 * Sources: `watchTimeout` in Prometheus' discovery/consul, and `maxWaitTime` in VictoriaMetrics' lib/promscrape/discovery/consul.
 */
const SCRAPER_WAITS: ReadonlySet<string | null> = new Set(["120000ms", "525s"]);

type List = (catalog: ServiceCatalog) => Promise<Buffer>;

/** The catalog, health and status query routes. All support blocking, and give the same result at every replica. */
export function queryRoutes(
  options: ConsulApiOptions,
  answers: ConsulResponseCache,
): Record<string, ConsulRoute> {
  const { host, registry } = options;
  const indexes = new BoundedMap<string, CatalogIndexes>(MAX_INDEXED_NAMESPACES);
  const indexesOf = (namespace: string): CatalogIndexes =>
    indexes.getOrInsertComputed(namespace, () => new CatalogIndexes());
  const servers = (): ConsulInstanceView[] => {
    const hosts = options.replicas().map(({ address }) => hostOf(address));
    return [...new Set(hosts.length > 0 ? hosts : [host])].sort().map(replicaInstanceView);
  };
  const ofService =
    (entriesOf: (instance: ConsulInstanceView) => object | object[]): ConsulRoute =>
    (request, name) => {
      const selection = new QueryFilters(request.query, options);
      const entries = selection.entries(entriesOf, entriesOf !== serviceCheckEntries);
      // A list of checks has no addresses.
      const isCaller =
        entriesOf !== serviceCheckEntries &&
        !isScraper(request) &&
        !registry.isPassive(readerOf(request));
      const reader = listReaderOf(request);
      const make = async (views: readonly ServiceView[]) => {
        const found = findByConsulName(views, name);
        const listed = isCaller
          ? await listedForCaller(
              found,
              reader,
              selection.selector(entriesOf),
              parseBooleanParameter(request.query, "passing"),
            )
          : found;
        const all = [...(name === "consul" ? servers() : []), ...listed];
        return buildJsonArray(all, (one) => entries("view" in one ? toListedInstance(one) : one));
      };
      const answer = () =>
        answers.answer(
          request,
          `${isCaller} ${reader.hasIdentity} ${reader.place.name} ${selection.key}`,
          {
            since: answers.ofService(name, make),
          },
        );
      if (!isCaller) return answer();
      const keys = consulNameToServiceKeys(name, callerNamespace(request.caller));
      const end = readingServices(registry, readerOf(request), keys);
      return Promise.try(answer).finally(end);
    };
  const ofAll =
    (
      maker: (lists: CatalogIndexes, selection: QueryFilters, name: string) => List,
      variant = "",
    ): ConsulRoute =>
    (request, given) => {
      const selection = new QueryFilters(request.query, options);
      // Callers learn the replica id as their node name from `agent/self`, so that id means the caller's machine.
      const name = given === registry.replicaId ? callerMachineOf(request, host).address : given;
      return answers.answer(request, `${variant} ${name} ${selection.key}`, {
        since: answers.ofAll(maker(indexesOf(callerNamespace(request.caller)), selection, name)),
      });
    };
  const ofStatus = (reader?: Reader): ConsulRoute =>
    ofAll(
      (lists, selection, status) =>
        checks(selection, (catalog) => lists.withStatus(catalog, status), status, reader),
      `${reader?.hasIdentity} ${reader?.place?.name}`,
    );
  const listReaderOf = ({ caller }: RegistryHttpRequest) =>
    ({
      kind: "consul",
      place: registry.placeOf(caller),
      hasIdentity: hasMeshCertificate(caller),
    }) as const;
  const constant = (body: unknown) => (request: RegistryHttpRequest) =>
    answers.constant(request, body);
  const leader = joinHostPort(host, CONSUL_SERVER_PORT);
  return {
    "GET catalog/services": ofAll((lists, selection) => names(lists, selection, servers)),
    "GET catalog/nodes": ofAll((lists, selection) => nodes(lists, selection)),
    "GET catalog/node/": ofAll((lists, selection, name) => node(lists, selection, name, true)),
    "GET catalog/node-services/": ofAll((lists, selection, name) =>
      node(lists, selection, name, false),
    ),
    "GET catalog/datacenters": (request) => answers.constant(request, [options.datacenter.name]),
    "GET catalog/service/": ofService(toCatalogEntry),
    "GET health/service/": ofService(toHealthEntry),
    "GET health/checks/": ofService(serviceCheckEntries),
    "GET health/node/": ofAll((lists, selection, name) =>
      checks(selection, (catalog) => lists.at(catalog, name), "any"),
    ),
    "GET health/state/"(request, status) {
      // Fabio waits on this list, and reads its services again only after a change.
      const isWatched = status === "any" || status === "passing";
      if (!isWatched || registry.isPassive(readerOf(request))) return ofStatus()(request, status);
      const end = registry.reading(readerOf(request), callerNamespace(request.caller));
      return Promise.try(ofStatus(listReaderOf(request)), request, status).finally(end);
    },
    "GET status/leader": constant(leader),
    "GET status/peers": constant([leader]),
  };
}

function toListedInstance(listed: ListedInstance): ConsulInstanceView {
  const { share } = listed;
  const instance = toConsulInstance(listed, share === undefined);
  return share === undefined ? instance : withConsulWeight(instance, share);
}

function readerOf(request: RegistryHttpRequest): ListReader {
  return { ...request, kind: Number(request.query.get("index")) > 0 ? "consul-watch" : "consul" };
}

function isScraper({ query, path }: RegistryHttpRequest): boolean {
  const wantsAll = path[1] === "health" && query.has("stale") && !query.has("passing");
  return wantsAll && SCRAPER_WAITS.has(query.get("wait"));
}

function names(
  lists: CatalogIndexes,
  selection: QueryFilters,
  servers: () => ConsulInstanceView[],
): List {
  const entries = selection.entries(toCatalogEntry);
  return async (catalog) => {
    const found = selection.key === "" ? await lists.names(catalog) : new ServiceTagsResponse();
    const add = (instance: ConsulInstanceView): void => {
      for (const { ServiceName, ServiceTags } of entries(instance))
        found.add(ServiceName, ServiceTags);
    };
    servers().forEach(add);
    if (selection.key !== "")
      await new EventLoopPacer().each(iterateServiceEndpoints(catalog.services()), (one) =>
        add(toConsulInstance(one, true)),
      );
    return found.json();
  };
}

function nodes(lists: CatalogIndexes, selection: QueryFilters): List {
  const entries = selection.entries((instance) => instance.node);
  return async (catalog) => {
    const [all, nodeOf] = await lists.nodes(catalog);
    return buildJsonArray(all, (name) => entries({ ...SAMPLE_INSTANCE_VIEW, node: nodeOf(name) }));
  };
}

function node(lists: CatalogIndexes, selection: QueryFilters, name: string, isById: boolean): List {
  const entries = selection.entries(({ service }) => service);
  return async (catalog) => {
    const instances: ConsulInstanceView[] = [];
    await new EventLoopPacer().each(await lists.at(catalog, name), (one) =>
      instances.push(inDatacenter(toConsulInstance(one, true), selection.datacenter)),
    );
    const services = instances.flatMap(entries);
    const Services = isById ? Object.fromEntries(services.map((one) => [one.ID, one])) : services;
    return jsonBuffer(instances[0] === undefined ? null : { Node: instances[0].node, Services });
  };
}

/**
 * @param status a check status, or `any`
 * @param reader set if the client calls the instances
 */
function checks(
  selection: QueryFilters,
  find: (catalog: ServiceCatalog) => Promise<Iterable<ServiceEndpointEntry>>,
  status: string,
  reader?: Reader,
): List {
  const entries = selection.entries(nodeAndServiceChecks);
  return async (catalog) => {
    // Deduplicates node checks, which every instance on the node repeats.
    const seen = new Set<string>();
    const isNew = (key: string): boolean => seen.size < seen.add(key).size;
    const entriesOf = (one: ServiceEndpointEntry) =>
      (reader && isWithdrawn(one, reader) ? [] : entries(toConsulInstance(one, false))).filter(
        ({ Status, ServiceID, Node, CheckID }) =>
          (status === "any" || Status === status) &&
          (ServiceID !== "" || isNew(`${CheckID} ${Node}`)),
      );
    return buildJsonArray(await find(catalog), entriesOf);
  };
}
