import type { XdsResourceName } from "../../../../routing/core/xds-resource-name.ts";
import { hash32 } from "../../../../shared/core/hash.ts";
import { serviceKey, splitServiceKey } from "../../../../shared/core/names.ts";
import type { EndpointGroup } from "./assignment.ts";

/** The prefix of collection names. Source: xDS, where a trailing `*` stands for all members. */
const PREFIX = "xdstp://weir/envoy.config.endpoint.v3.LbEndpoint/";

/** Envoy re-encodes names, so the pattern allows only characters that Envoy returns unchanged. */
const COLLECTION = /^([-a-z0-9]+)\/([-a-z0-9]+)\/([-a-z0-9]+)(?:\/([-a-z0-9]+))?\/([a-z0-9]+)\/\*$/;

/** The placeholder for an unspecified port name. It is not a valid port name. */
const ANY_PORT = "-";

/**
 * Each collection has two names. Envoy does not say which members it holds when it reconnects, so it would keep those that were
 * removed meanwhile. It therefore gets the other names, and replaces its collections. This suffix marks the second name, and the
 * version of an endpoint list that refers to it. Source: `addResourceStateFromServer` in Envoy.
 */
export const ALTERNATE = "alternate";

/** @param heldVersion the version of the endpoint list that the client has from an earlier stream */
export function needsAlternateNames(heldVersion: string | undefined): boolean {
  return heldVersion !== undefined && !heldVersion.endsWith(ALTERNATE);
}

/** Returns the name of a group's collection. A member's name has its id in place of the trailing `*`. */
export function collectionName(
  { key, port = ANY_PORT, split }: XdsResourceName,
  group: EndpointGroup,
  suffix: string,
): string {
  const { namespace, service } = splitServiceKey(key);
  const ofSplit = split === undefined ? "" : `/${split}`;
  return `${PREFIX}${namespace}/${service}/${port}${ofSplit}/${localityHash(group)}${suffix}/*`;
}

/** @returns `undefined` if `name` is not a collection name */
export function parseCollectionName(
  name: string,
): (XdsResourceName & { readonly groupId: string }) | undefined {
  if (!name.startsWith(PREFIX)) return undefined;
  const [, namespace, service, port, split, id] = COLLECTION.exec(name.slice(PREFIX.length)) ?? [];
  if (namespace === undefined || service === undefined || id === undefined) return undefined;
  const key = serviceKey(namespace, service);
  return {
    key,
    port: port === ANY_PORT ? undefined : port,
    split,
    groupId: id.replace(ALTERNATE, ""),
  };
}

/** Returns an id that is stable as long as the group's locality is unchanged. */
export function localityHash({ locality: { region, zone, subZone } }: EndpointGroup): string {
  return hash32(`${region}/${zone}/${subZone}`).toString(36);
}

export function memberName(collection: string, id: string): string {
  return `${collection.slice(0, -1)}${id}`;
}

function collectionOfMember(member: string): string {
  return `${member.slice(0, member.lastIndexOf("/"))}/*`;
}

/** @param held maps a member's name to its version */
export function groupVersionsByCollection(
  held: ReadonlyMap<string, string>,
): Map<string, Map<string, string>> {
  const collections = new Map<string, Map<string, string>>();
  for (const [name, version] of held) {
    const collection = collectionOfMember(name);
    collections.getOrInsertComputed(collection, () => new Map<string, string>()).set(name, version);
  }
  return collections;
}
