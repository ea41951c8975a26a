import type { KubernetesKind, KubernetesObject, ObjectName } from "../core/kubernetes/object.ts";

/** Which objects of a kind. Default: all, of all namespaces. */
export interface ObjectFilter {
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
  /** Asks the server to send only `metadata`, which is a fraction of a pod. */
  readonly isMetadataOnly?: boolean;
}

export interface FollowOptions<Given, Kept> extends ObjectFilter {
  /** Reduces an object to what is needed of it. */
  readonly keep: (object: Given) => Kept;
  /** After each change of `objects`, also during the first list. `kept` is `undefined` for a deleted object. */
  readonly onChange?: (key: string, kept: Kept | undefined, former: Kept | undefined) => void;
  /** After each complete list: the first, and those that follow a gap. */
  readonly onListed?: () => void;
}

/** A local copy of some objects. Only the API server's word removes one, never its absence. */
export interface FollowedObjects<Kept> {
  /** By `objectKey`. */
  readonly objects: ReadonlyMap<string, Kept>;
  /** Whether a list has been complete. Until then, what is missing may exist. */
  readonly isListed: boolean;
  /** The API server does not know the kind, such as one whose CRD is not installed. It is asked again. */
  readonly isUnknownKind: boolean;
  /** The API server refuses this client the right to list or watch it. It is asked again. */
  readonly isForbidden: boolean;
  /** Why the copy may be out of date; `undefined` while it is watched. */
  readonly problem: string | undefined;
  stop(): void;
}

/**
 * The Kubernetes API. Calls reject with a MeshError: RESOURCE_NOT_FOUND (404), ETAG_MISMATCH (409, also for an object that exists
 * already), INVALID_ARGUMENT, UNAUTHENTICATED, PERMISSION_DENIED, LIMIT_REACHED (429, after retries), TIMEOUT or UNREACHABLE.
 * Bodies get their `apiVersion` and `kind` from the first argument.
 */
export interface KubernetesApi {
  /** The URL of the API server. */
  readonly server: string;
  /** @returns `undefined` when it does not exist. */
  get<T>(kind: KubernetesKind, name: ObjectName): Promise<T | undefined>;
  /** All pages. */
  list<T>(kind: KubernetesKind, filter?: ObjectFilter): Promise<T[]>;
  /** Also for reviews, which have no name. */
  create<T>(kind: KubernetesKind, body: object, namespace?: string): Promise<T>;
  /** Fails if `metadata.resourceVersion` is given and no longer current. */
  replace<T>(kind: KubernetesKind, body: KubernetesObject, subresource?: "status"): Promise<T>;
  /** Server-side apply, as the manager `weir`. It creates the object, or takes the given fields over. */
  apply<T>(kind: KubernetesKind, body: KubernetesObject): Promise<T>;
  /** A JSON merge patch. With `metadata.resourceVersion` in it, a compare-and-set. */
  patch<T>(
    kind: KubernetesKind,
    name: ObjectName,
    body: object,
    subresource?: "status",
  ): Promise<T>;
  /** Succeeds for an object that is gone. With a `uid`, it spares another one of the same name. */
  remove(kind: KubernetesKind, name: ObjectName & { readonly uid?: string }): Promise<void>;
  /** Lists and watches until it is stopped. */
  follow<Given extends KubernetesObject, Kept>(
    kind: KubernetesKind,
    options: FollowOptions<Given, Kept>,
  ): FollowedObjects<Kept>;
  /** Closes its connections. Stop what is followed first. */
  close(): void;
}
