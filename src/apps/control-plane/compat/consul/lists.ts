import type { ServiceView } from "../../../../core/discovery/service-view.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import {
  catalogEntry,
  checkEntries,
  DATACENTER,
  type FindKept,
  healthEntry,
  type InstanceView,
  instancesOf,
  nodeView,
  statusOf,
} from "./consul-views.ts";

type Make = (views: readonly ServiceView[]) => unknown;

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

/** Consul's lists, each made of all services or of a single one. */
export function listsOf(findKept: FindKept) {
  const all = (views: readonly ServiceView[]) =>
    views.flatMap((view) => instancesOf(view, findKept));
  const kept = (views: readonly ServiceView[]) => all(views).filter(({ isKept }) => isKept);
  const matching =
    ({ tags, isPassing }: ServiceFilter, entry: (one: InstanceView) => object): Make =>
    (views) =>
      all(views)
        .filter(({ service }) => tags.every((tag) => service.Tags.includes(tag)))
        .filter(({ checks }) => !isPassing || statusOf(checks) === "passing")
        .map(entry);
  return {
    health: (filter: ServiceFilter) => matching(filter, healthEntry),
    catalog: (filter: ServiceFilter) => matching(filter, catalogEntry),
    checks: (views: readonly ServiceView[]) => all(views).flatMap(checkEntries),
    /** Their names with all tags. */
    services(views: readonly ServiceView[]) {
      const tags = new Map<string, Set<string>>();
      for (const { service } of all(views)) {
        const known = tags.get(service.Service) ?? new Set();
        tags.set(service.Service, known);
        for (const tag of service.Tags) known.add(tag);
      }
      return Object.fromEntries(Array.from(tags, ([name, known]) => [name, [...known].sort()]));
    },
    nodes: (views: readonly ServiceView[]) =>
      [...new Set(all(views).map(({ node }) => node))].sort().map(nodeView),
    /** Of one state, or `any`. */
    checksIn: (status: string) => (views: readonly ServiceView[]) =>
      all(views)
        .map((one) => ({
          ...one,
          checks: one.checks.filter(({ Status }) => status === "any" || Status === status),
        }))
        .flatMap(checkEntries),
    checksAt: (address: string) => (views: readonly ServiceView[]) =>
      all(views)
        .filter(({ node }) => node === address)
        .flatMap(checkEntries),
    keptServices: (views: readonly ServiceView[]) =>
      Object.fromEntries(kept(views).map(({ service }) => [service.ID, keptEntry(service)])),
    keptChecks: (views: readonly ServiceView[]) =>
      Object.fromEntries(
        kept(views)
          .flatMap(checkEntries)
          .map((check) => ["CheckID" in check ? check.CheckID : "", check]),
      ),
  };
}

export function keptEntry(service: InstanceView["service"]): object {
  return { ...service, Datacenter: DATACENTER };
}
