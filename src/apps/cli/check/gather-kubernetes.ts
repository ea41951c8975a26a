import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type KubernetesObject, objectKey } from "../../../shared/kubernetes/core/object.ts";
import {
  AGENT_CONTAINER,
  AGENT_LABEL,
  POD_KIND,
} from "../../../shared/kubernetes/core/pod-readiness.ts";
import type { KubernetesApi } from "../../../shared/kubernetes/kubernetes-api-types.ts";
import { type KubernetesRight, neededPermissions } from "../../kubernetes/core/needed-rights.ts";
import type { KubernetesAccountFacts, KubernetesFacts } from "./facts.ts";

const REVIEW = {
  apiVersion: "authorization.k8s.io/v1",
  kind: "SubjectAccessReview",
  plural: "subjectaccessreviews",
};

/** The label selector for the pods of Weir's Helm chart. */
const OWN_PODS = "app.kubernetes.io/name=weir";

interface PodObject extends KubernetesObject {
  readonly spec: {
    readonly serviceAccountName?: string;
    readonly containers: readonly { readonly name: string; readonly args?: readonly string[] }[];
    readonly initContainers?: readonly { readonly name: string }[];
  };
  readonly status?: { readonly phase?: string };
}

/**
 * Queries a cluster for the permissions of Weir's service accounts, and for pods that lack their agent.
 * @param namespace limits the pods to check; empty for all namespaces
 */
export async function gatherKubernetes(
  api: KubernetesApi,
  namespace: string,
): Promise<KubernetesFacts> {
  const failures = new Set<string>();
  const noted = (error: unknown): undefined => {
    if (!(error instanceof MeshError)) throw error;
    failures.add(error.message);
  };
  const [accounts, podsWithoutAgent] = await Promise.all([
    gatherAccounts(api).catch(noted),
    gatherPods(api, namespace || undefined).catch(noted),
  ]);
  return { server: api.server, failure: [...failures][0], accounts, podsWithoutAgent };
}

async function gatherAccounts(api: KubernetesApi): Promise<KubernetesAccountFacts[]> {
  const pods = await api.list<PodObject>(POD_KIND, { labelSelector: OWN_PODS });
  const accounts = new Map<string, KubernetesAccountFacts>();
  for (const { metadata, spec } of pods.filter(isAlive)) {
    const { namespace = "" } = metadata;
    const { serviceAccountName: name = "default", containers } = spec;
    const args = containers[0]?.args ?? [];
    const [id, needed] = [`${namespace}/${name} ${args.join(" ")}`, neededPermissions(args)];
    if (needed.length === 0 || accounts.has(id)) continue;
    const verdicts = await Promise.all(needed.map((one) => isAllowed(api, namespace, name, one)));
    const missing = needed.filter((_, i) => !verdicts[i]);
    accounts.set(id, { namespace, name, command: args[0] ?? "", missing });
  }
  return [...accounts.values()];
}

async function isAllowed(
  api: KubernetesApi,
  namespace: string,
  name: string,
  right: KubernetesRight,
): Promise<boolean> {
  const [resource, subresource] = right.resource.split("/");
  const spec = {
    user: `system:serviceaccount:${namespace}:${name}`,
    groups: [
      "system:authenticated",
      "system:serviceaccounts",
      `system:serviceaccounts:${namespace}`,
    ],
    resourceAttributes: { ...right, resource, subresource },
  };
  const review = { metadata: {}, spec };
  const { status } = await api.create<{ status?: { allowed?: boolean } }>(REVIEW, review);
  return status?.allowed === true;
}

async function gatherPods(api: KubernetesApi, namespace: string | undefined) {
  const [labelled, unlabelled] = await Promise.all([
    api.list<PodObject>(POD_KIND, { namespace, labelSelector: `${AGENT_LABEL}=true` }),
    api.list<KubernetesObject>(POD_KIND, {
      namespace,
      labelSelector: `!${AGENT_LABEL}`,
      isMetadataOnly: true,
      fieldSelector: "status.phase!=Succeeded,status.phase!=Failed",
    }),
  ]);
  const hasAgent = ({ spec }: PodObject): boolean =>
    [...(spec.initContainers ?? []), ...spec.containers].some(
      ({ name }) => name === AGENT_CONTAINER,
    );
  const namesService = ({ metadata }: KubernetesObject): boolean =>
    metadata.annotations?.["weir.mesh/service"] !== undefined;
  return [...labelled.filter((pod) => !hasAgent(pod)), ...unlabelled.filter(namesService)]
    .filter(isAlive)
    .map(({ metadata }) => ({
      key: objectKey(metadata),
      isLabelled: metadata.labels?.[AGENT_LABEL] !== undefined,
    }));
}

function isAlive({ metadata, status }: Omit<PodObject, "spec">): boolean {
  const hasEnded = status?.phase === "Succeeded" || status?.phase === "Failed";
  return !hasEnded && metadata.deletionTimestamp === undefined;
}
