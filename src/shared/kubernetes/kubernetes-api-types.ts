import type { KubernetesKind, KubernetesObject, ObjectName } from "./core/object.ts";

/** By default, selects all objects in all namespaces. */
export interface ObjectFilter {
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
  /** Requests only each object's `metadata`, which is much smaller than a whole pod. */
  readonly isMetadataOnly?: boolean;
}

export interface FollowOptions<Given, Kept> extends ObjectFilter {
  /** Extracts the part of an object to cache. */
  readonly keep: (object: Given) => Kept;
  /** Called after each change of `objects`, even during the first list. `kept` is `undefined` for a deleted object. */
  readonly onChange?: (key: string, kept: Kept | undefined, former: Kept | undefined) => void;
  /** Called after each complete list: the initial list, and each relist after a gap in the watch. */
  readonly onListed?: () => void;
}

/** A local cache of Kubernetes objects. An API server outage never removes objects from it. */
export interface FollowedObjects<Kept> {
  /** The cached objects, by `objectKey`. */
  readonly objects: ReadonlyMap<string, Kept>;
  /** Whether the initial list has completed. Until then, an object missing from the cache may still exist. */
  readonly isListed: boolean;
  /** Whether the API server does not know the kind, for example because its CRD is missing. The list is retried. */
  readonly isUnknownKind: boolean;
  /** Whether the API server denies permission to list or watch the kind. The list is retried. */
  readonly isForbidden: boolean;
  /** Why the cache may be stale; `undefined` while the watch is working. */
  readonly problem: string | undefined;
  stop(): void;
}

/**
 * The Kubernetes API. Calls reject with a MeshError: RESOURCE_NOT_FOUND (404), ETAG_MISMATCH (409, also for an object that exists
 * already), INVALID_ARGUMENT, UNAUTHENTICATED, PERMISSION_DENIED, LIMIT_REACHED (429, after retries), TIMEOUT or UNREACHABLE.
 * Bodies get their `apiVersion` and `kind` from the first argument.
 */
export interface KubernetesApi {
  readonly server: string;
  /** @returns `undefined` when it does not exist. */
  get<T>(kind: KubernetesKind, name: ObjectName): Promise<T | undefined>;
  /** Lists objects, fetching all pages. */
  list<T>(kind: KubernetesKind, filter?: ObjectFilter): Promise<T[]>;
  /** Creates an object. Also accepts nameless review objects, such as a TokenReview. */
  create<T>(kind: KubernetesKind, body: object, namespace?: string): Promise<T>;
  /** Fails if `metadata.resourceVersion` is given and no longer current. */
  replace<T>(kind: KubernetesKind, body: KubernetesObject, subresource?: "status"): Promise<T>;
  /** Server-side apply with the field manager `weir`. Creates the object, or takes ownership of the given fields. */
  apply<T>(kind: KubernetesKind, body: KubernetesObject): Promise<T>;
  /** A JSON merge patch. With `metadata.resourceVersion` in it, a compare-and-set. */
  patch<T>(
    kind: KubernetesKind,
    name: ObjectName,
    body: object,
    subresource?: "status",
  ): Promise<T>;
  /** Deletes an object, and succeeds if it does not exist. With `uid`, another object of the same name is left alone. */
  remove(kind: KubernetesKind, name: ObjectName & { readonly uid?: string }): Promise<void>;
  follow<Given extends KubernetesObject, Kept>(
    kind: KubernetesKind,
    options: FollowOptions<Given, Kept>,
  ): FollowedObjects<Kept>;
  /** Closes the client. First stop every cache that `follow` has returned. */
  close(): void;
}
