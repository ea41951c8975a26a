import type { Catalog } from "../../../../api/registry-service.ts";
import type { ServiceView } from "../../../../discovery/core/service-view.ts";
import { CONSUL_SERVER_PORT } from "../../../../shared/core/consul-names.ts";
import { hostOf, joinHostPort } from "../../../../shared/core/host-port.ts";
import { iterateServiceEndpoints, type ServiceEndpointEntry } from "../../reads/endpoint-index.ts";
import { jsonList } from "../../reads/long-text.ts";
import { TurnPacer } from "../../reads/pace.ts";
import type { RegistryRequest } from "../http/registry-http.ts";
import type { ConsulApiOptions, ConsulRoute } from "./consul-route.ts";
import {
  allCheckEntries,
  catalogEntry,
  checkEntries,
  DATACENTER,
  healthEntry,
  type InstanceView,
  replicaInstanceView,
  SAMPLE_INSTANCE_VIEW,
  toConsulInstance,
} from "./consul-views.ts";
import { CatalogIndexes, instancesNamed, jsonBuffer, TagsByName } from "./lists.ts";
import { originOf } from "./machines.ts";
import { QuerySelection } from "./selection.ts";
import type { SharedAnswers } from "./shared-answers.ts";

type List = (catalog: Catalog) => Promise<Buffer>;

/** The catalog, health and status query routes. All support blocking, and give the same result at every replica. */
export function queryRoutes(
  options: ConsulApiOptions,
  answers: SharedAnswers,
): Record<string, ConsulRoute> {
  const { host, registry } = options;
  const lists = new CatalogIndexes();
  const servers = (): InstanceView[] => {
    const hosts = options.replicas().map(({ address }) => hostOf(address));
    return [...new Set(hosts.length > 0 ? hosts : [host])].sort().map(replicaInstanceView);
  };
  const ofService =
    (entriesOf: (instance: InstanceView) => object | object[]): ConsulRoute =>
    (request, name) => {
      const selection = new QuerySelection(request.query, options);
      const entries = selection.entries(entriesOf, entriesOf !== checkEntries);
      const make = (views: readonly ServiceView[]) => {
        const all = [...(name === "consul" ? servers() : []), ...instancesNamed(views, name)];
        return jsonList(
          all,
          (one) => entries("view" in one ? toConsulInstance(one, true) : one),
          new TurnPacer(),
        );
      };
      return answers.answer(request, selection.key, { since: answers.ofService(name, make) });
    };
  const ofAll =
    (maker: (selection: QuerySelection, name: string) => List): ConsulRoute =>
    (request, given) => {
      const selection = new QuerySelection(request.query, options);
      // Callers learn the replica id as their node name from `agent/self`, so that id means the caller's machine.
      const name = given === registry.replicaId ? originOf(request, host).address : given;
      return answers.answer(request, `${name} ${selection.key}`, {
        since: answers.ofAll(maker(selection, name)),
      });
    };
  const constant = (body: unknown) => (request: RegistryRequest) => answers.constant(request, body);
  const leader = joinHostPort(host, CONSUL_SERVER_PORT);
  return {
    "GET catalog/services": ofAll((selection) => names(lists, selection, servers)),
    "GET catalog/nodes": ofAll((selection) => nodes(lists, selection)),
    "GET catalog/node/": ofAll((selection, name) => node(lists, selection, name, true)),
    "GET catalog/node-services/": ofAll((selection, name) => node(lists, selection, name, false)),
    "GET catalog/datacenters": constant([DATACENTER]),
    "GET catalog/service/": ofService(catalogEntry),
    "GET health/service/": ofService(healthEntry),
    "GET health/checks/": ofService(checkEntries),
    "GET health/node/": ofAll((selection, name) =>
      checks(selection, (catalog) => lists.at(catalog, name), "any"),
    ),
    "GET health/state/": ofAll((selection, status) =>
      checks(selection, (catalog) => lists.withStatus(catalog, status), status),
    ),
    "GET status/leader": constant(leader),
    "GET status/peers": constant([leader]),
  };
}

function names(
  lists: CatalogIndexes,
  selection: QuerySelection,
  servers: () => InstanceView[],
): List {
  const entries = selection.entries(catalogEntry);
  return async (catalog) => {
    const found = selection.key === "" ? await lists.names(catalog) : new TagsByName();
    const add = (instance: InstanceView): void => {
      for (const { ServiceName, ServiceTags } of entries(instance))
        found.add(ServiceName, ServiceTags);
    };
    servers().forEach(add);
    if (selection.key !== "")
      await new TurnPacer().each(iterateServiceEndpoints(catalog.services()), (one) =>
        add(toConsulInstance(one, true)),
      );
    return found.json();
  };
}

function nodes(lists: CatalogIndexes, selection: QuerySelection): List {
  const entries = selection.entries((instance) => instance.node);
  return async (catalog) => {
    const [all, nodeOf] = await lists.nodes(catalog);
    return jsonList(
      all,
      (name) => entries({ ...SAMPLE_INSTANCE_VIEW, node: nodeOf(name) }),
      new TurnPacer(),
    );
  };
}

function node(
  lists: CatalogIndexes,
  selection: QuerySelection,
  name: string,
  isById: boolean,
): List {
  const entries = selection.entries(({ service }) => service);
  return async (catalog) => {
    const instances: InstanceView[] = [];
    await new TurnPacer().each(await lists.at(catalog, name), (one) =>
      instances.push(toConsulInstance(one, true)),
    );
    const services = instances.flatMap(entries);
    const Services = isById ? Object.fromEntries(services.map((one) => [one.ID, one])) : services;
    return jsonBuffer(instances[0] === undefined ? null : { Node: instances[0].node, Services });
  };
}

/** @param status a check status, or `any` */
function checks(
  selection: QuerySelection,
  find: (catalog: Catalog) => Promise<Iterable<ServiceEndpointEntry>>,
  status: string,
): List {
  const entries = selection.entries(allCheckEntries);
  return async (catalog) => {
    // Deduplicates node checks, which every instance on the node repeats.
    const seen = new Set<string>();
    const isNew = (key: string): boolean => seen.size < seen.add(key).size;
    const entriesOf = (one: ServiceEndpointEntry) =>
      entries(toConsulInstance(one, false)).filter(
        ({ Status, ServiceID, Node, CheckID }) =>
          (status === "any" || Status === status) &&
          (ServiceID !== "" || isNew(`${CheckID} ${Node}`)),
      );
    return jsonList(await find(catalog), entriesOf, new TurnPacer());
  };
}
