import { type ServiceKey, serviceKey } from "./names.ts";

/** `Kind/namespace/name`; no part can hold a slash. */
export type ResourceKey = string & { readonly __brand: "ResourceKey" };

/** A resource is named after the service that it configures. */
export interface ResourceName {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

/** A resource as an agent receives it, in the record of its service. */
export interface DeliveredResource {
  readonly kind: string;
  /** The resource's spec as JSON. */
  readonly spec: string;
  readonly revision: number;
}

/** The version of a service's resources in the replicas' shared store. */
export interface ResourcesRevision {
  /** Identifies the store. Revisions of different stores cannot be compared. */
  readonly store: number;
  /** The revision of the last change to the resources, which may be a deletion. */
  readonly revision: number;
}

export const MAX_RESOURCES = 20_000;

/** The maximum size of one spec, as compact JSON. */
export const MAX_SPEC_BYTES = 256 * 1024;

/** The maximum total size of all active specs. */
export const MAX_TOTAL_SPEC_BYTES = 64 * 1024 * 1024;

/** The etag of a missing resource. A write that expects this etag succeeds only if it creates the resource. */
export const MISSING_RESOURCE_ETAG = "none";

export function isKindName(text: string): boolean {
  return /^[A-Z][A-Za-z0-9]{0,62}$/.test(text);
}

export function resourceKey(kind: string, service: ServiceKey): ResourceKey {
  return `${kind}/${service}` as ResourceKey;
}

export function keyOfName({ kind, namespace, name }: ResourceName): ResourceKey {
  return resourceKey(kind, serviceKey(namespace, name));
}

export function splitResourceKey(key: ResourceKey): ResourceName {
  const [kind = "", namespace = "", name = ""] = key.split("/");
  return { kind, namespace, name };
}

export function serviceOfResource(key: ResourceKey): ServiceKey {
  return key.slice(key.indexOf("/") + 1) as ServiceKey;
}
