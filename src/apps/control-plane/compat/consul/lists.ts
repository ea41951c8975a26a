import { AGENT, ID, NAME, tagsIn } from "../../../../core/consul/consul-metadata.ts";
import type { ServiceView } from "../../../../core/discovery/service-view.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { Catalog } from "../../../../ports/registry-service.ts";
import { EndpointIndex, type Listed, listedIn } from "../../reads/endpoint-index.ts";
import { jsonList, jsonObject } from "../../reads/long-text.ts";
import { Pace } from "../../reads/pace.ts";
import {
  catalogEntry,
  checkEntries,
  DATACENTER,
  type FindKept,
  healthEntry,
  type InstanceView,
  instanceOf,
  nodeOf,
  nodeView,
  statusesOf,
  statusOf,
  weightUnit,
} from "./consul-views.ts";

/** Writes the JSON of a response from all services, or from one, which may not exist. */
export type ListOfAll = (catalog: Catalog) => Promise<Buffer>;
export type ListOfOne = (views: readonly ServiceView[]) => Promise<Buffer>;

/** What the lists of `/v1/health/service` and `/v1/catalog/service` may be limited to. */
export interface ServiceFilter {
  readonly tags: readonly string[];
  readonly isPassing: boolean;
}

/** @throws MeshError INVALID_ARGUMENT */
export function filterIn(query: URLSearchParams): ServiceFilter {
  for (const field of ["filter", "node-meta"]) {
    const description = "Weir cannot filter by this; use tag or passing, or filter the answer";
    if (query.get(field)) throw invalidArgument([{ field, description }]);
  }
  const tags = query.getAll("tag").filter(Boolean).sort();
  return { tags, isPassing: isOn(query, "passing") };
}

/** Present without a value means yes. @throws MeshError INVALID_ARGUMENT */
export function isOn(query: URLSearchParams, field: string): boolean {
  const text = query.get(field)?.toLowerCase();
  if (text === undefined || /^(0|f|false)$/.test(text)) return false;
  if (/^(1|t|true)?$/.test(text)) return true;
  throw invalidArgument([{ field, description: "must be true or false" }]);
}

/** Consul's lists of one service. */
export function serviceLists(findKept: FindKept) {
  const list =
    (entriesOf: (one: InstanceView) => object[]): ListOfOne =>
    (views) => {
      const [unit] = views.map(weightUnit);
      return jsonList(
        listedIn(views),
        (one) => entriesOf(instanceOf(one, findKept, unit)),
        new Pace(),
      );
    };
  const matching = ({ tags, isPassing }: ServiceFilter, entry: (one: InstanceView) => object) =>
    list((one) => {
      const isWanted =
        tags.every((tag) => one.service.Tags.includes(tag)) &&
        (!isPassing || statusOf(one.checks) === "passing");
      return isWanted ? [entry(one)] : [];
    });
  return {
    health: (filter: ServiceFilter) => matching(filter, healthEntry),
    catalog: (filter: ServiceFilter) => matching(filter, catalogEntry),
    checks: () => list(checkEntries),
    kept:
      (id: string): ListOfOne =>
      async (views) => {
        const isAsked = ({ endpoint }: Listed) =>
          (endpoint.metadata.get(ID) ?? endpoint.id) === id && findKept(endpoint) !== undefined;
        const one = [...listedIn(views)].find(isAsked);
        return json(one ? keptEntry(instanceOf(one, findKept, weightUnit(one.view)).service) : {});
      },
  };
}

/** Consul's lists across services. */
export function catalogLists(findKept: FindKept) {
  const byName = new EndpointIndex(({ service }, { metadata }) => [
    JSON.stringify([metadata.get(NAME) ?? service, ...tagsIn(metadata)]),
  ]);
  const byNode = new EndpointIndex((_view, endpoint) => [nodeOf(endpoint)]);
  const byTrouble = new EndpointIndex((_view, endpoint) => [
    ...statusesOf(endpoint).filter((status) => status !== "passing"),
    ...(endpoint.state === "draining" ? ["critical"] : []),
  ]);
  const byAgent = new EndpointIndex((_view, { metadata }) => (metadata.has(AGENT) ? [AGENT] : []));
  const checks = (listed: Iterable<Listed>, status: string) => {
    const entriesOf = (one: Listed) => {
      const instance = instanceOf(one, findKept);
      return checkEntries({
        ...instance,
        checks: instance.checks.filter(({ Status }) => status === "any" || Status === status),
      });
    };
    return jsonList(listed, entriesOf, new Pace());
  };
  /** A JSON object of what this agent keeps. */
  const kept =
    (pairsOf: (one: InstanceView) => (readonly [string, object])[]): ListOfAll =>
    async (catalog) => {
      const units = new Map<ServiceView, number>();
      const own = (await byAgent.find(catalog, AGENT)).filter(
        ({ endpoint }) => findKept(endpoint) !== undefined,
      );
      return jsonObject(
        own,
        (one) => {
          const unit = units.get(one.view) ?? weightUnit(one.view);
          units.set(one.view, unit);
          return pairsOf(instanceOf(one, findKept, unit));
        },
        new Pace(),
      );
    };
  return {
    services: async (catalog: Catalog) => tagsByName(await byName.terms(catalog)),
    async nodes(catalog: Catalog) {
      const pace = new Pace();
      const nodes = await pace.sorted(await byNode.terms(catalog), (a, b) => a < b);
      return jsonList(nodes, (node) => [nodeView(node)], pace);
    },
    /** Of one state, or `any`. */
    checksIn:
      (status: string): ListOfAll =>
      async (catalog) => {
        const isMost = status === "any" || status === "passing";
        return checks(
          isMost ? listedIn(catalog.services()) : await byTrouble.find(catalog, status),
          status,
        );
      },
    checksAt:
      (node: string): ListOfAll =>
      async (catalog) =>
        checks(await byNode.find(catalog, node), "any"),
    keptServices: kept(({ service }) => [[service.ID, keptEntry(service)]]),
    keptChecks: kept((one) => checkEntries(one).map((check) => [check.CheckID, check])),
  };
}

/** @param terms each a name and the tags of one of its instances, as JSON */
async function tagsByName(terms: readonly string[]): Promise<Buffer> {
  const pace = new Pace();
  const tags = new Map<string, Set<string>>();
  await pace.each(terms, (term) => {
    const [name = "", ...own] = JSON.parse(term) as string[];
    const known = tags.get(name) ?? new Set();
    tags.set(name, known);
    for (const tag of own) known.add(tag);
  });
  return jsonObject(
    [...tags.keys()].sort(),
    (name) => [[name, [...(tags.get(name) ?? [])].sort()]],
    pace,
  );
}

export function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function keptEntry(service: InstanceView["service"]): object {
  return { ...service, Datacenter: DATACENTER };
}
