import { hasHttpStatus, KubeApiConnection, kindCollectionPath } from "./api-connection.ts";
import type { KubernetesKind, ObjectName } from "./core/object.ts";
import { type KubeconfigSelection, loadKubernetesAccess } from "./kubeconfig.ts";
import type { KubernetesApi, ObjectFilter } from "./kubernetes-api-types.ts";
import { ObjectFollower, type ObjectFollowerDeps } from "./object-follower.ts";

/** Creates a client that connects on first use. @throws MeshError INVALID_ARGUMENT without a usable kubeconfig */
export function openKubernetes(
  choice: KubeconfigSelection,
  deps: ObjectFollowerDeps,
): KubernetesApi {
  const access = loadKubernetesAccess(choice);
  const connection = new KubeApiConnection(access, deps.clock);
  return {
    server: access.server,
    get: <T>(kind: KubernetesKind, name: ObjectName) =>
      connection.call<T>({ path: objectPath(kind, name) }).catch(ifMissing),
    async list<T>(kind: KubernetesKind, filter: ObjectFilter = {}) {
      const objects: T[] = [];
      for await (const { items } of connection.pages<T>(kind, filter))
        objects.push(...(items ?? []));
      return objects;
    },
    create: (kind, body, namespace) =>
      connection.call({
        method: "POST",
        path: kindCollectionPath(kind, namespace),
        body: typed(kind, body),
      }),
    replace: (kind, body, subresource) =>
      connection.call({
        method: "PUT",
        path: objectPath(kind, body.metadata, subresource),
        body: typed(kind, body),
      }),
    apply: (kind, body) =>
      connection.call({
        method: "PATCH",
        path: `${objectPath(kind, body.metadata)}?fieldManager=weir&force=true`,
        body: typed(kind, body),
        contentType: "application/apply-patch+yaml",
      }),
    patch: (kind, name, body, subresource) =>
      connection.call({
        method: "PATCH",
        path: objectPath(kind, name, subresource),
        body,
        contentType: "application/merge-patch+json",
      }),
    async remove(kind, name) {
      const body = { preconditions: { uid: name.uid }, propagationPolicy: "Background" };
      await connection
        .call({ method: "DELETE", path: objectPath(kind, name), body })
        .catch(ifMissing);
    },
    follow: (kind, options) => new ObjectFollower(kind, options, { ...deps, connection }),
    close: () => connection.close(),
  };
}

function objectPath(
  kind: KubernetesKind,
  { namespace, name }: ObjectName,
  subresource?: string,
): string {
  const path = `${kindCollectionPath(kind, namespace)}/${encodeURIComponent(name)}`;
  return subresource === undefined ? path : `${path}/${subresource}`;
}

function typed({ apiVersion, kind }: KubernetesKind, body: object): object {
  return { ...body, apiVersion, kind };
}

function ifMissing(error: unknown): undefined {
  if (!hasHttpStatus(error, 404)) throw error;
  return undefined;
}
