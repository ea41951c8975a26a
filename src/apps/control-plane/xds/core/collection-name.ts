import { hash32 } from "../../../../core/model/hash.ts";
import { serviceKey, splitServiceKey } from "../../../../core/model/names.ts";
import type { NamedPort } from "../../../../core/xds/resource-name.ts";
import type { EndpointGroup } from "./assignment.ts";

/** Source: xDS, where `*` at the end stands for all members. */
const PREFIX = "xdstp://weir/envoy.config.endpoint.v3.LbEndpoint/";

/** Envoy encodes names anew: only these parts come back as they were. */
const COLLECTION = /^([-a-z0-9]+)\/([-a-z0-9]+)\/([-a-z0-9]+)(?:\/([-a-z0-9]+))?\/([a-z0-9]+)\/\*$/;

/** Stands for "no port's name", which no port can be called. */
const ANY_PORT = "-";

/** The name of a group's collection; its members are named alike, with their id instead of the star. */
export function collectionName(
  { key, port = ANY_PORT, split }: NamedPort,
  group: EndpointGroup,
): string {
  const { namespace, service } = splitServiceKey(key);
  const ofSplit = split === undefined ? "" : `/${split}`;
  return `${PREFIX}${namespace}/${service}/${port}${ofSplit}/${groupId(group)}/*`;
}

/** @returns `undefined` for any other name */
export function parseCollectionName(
  name: string,
): (NamedPort & { readonly groupId: string }) | undefined {
  if (!name.startsWith(PREFIX)) return undefined;
  const [, namespace, service, port, split, id] = COLLECTION.exec(name.slice(PREFIX.length)) ?? [];
  if (namespace === undefined || service === undefined || id === undefined) return undefined;
  const key = serviceKey(namespace, service);
  return { key, port: port === ANY_PORT ? undefined : port, split, groupId: id };
}

/** The same for as long as its place is. */
export function groupId({ locality: { region, zone, subZone } }: EndpointGroup): string {
  return hash32(`${region}/${zone}/${subZone}`).toString(36);
}

/** `.../ID` for `.../*`. */
export function memberName(collection: string, id: string): string {
  return `${collection.slice(0, -1)}${id}`;
}

/** `.../*` for `.../ID`. */
function collectionOfMember(member: string): string {
  return `${member.slice(0, member.lastIndexOf("/"))}/*`;
}

/** Versions of members by their names, grouped by collection. */
export function byCollection(held: ReadonlyMap<string, string>): Map<string, Map<string, string>> {
  const collections = new Map<string, Map<string, string>>();
  for (const [name, version] of held) {
    const collection = collectionOfMember(name);
    const members = collections.get(collection) ?? new Map<string, string>();
    collections.set(collection, members.set(name, version));
  }
  return collections;
}
