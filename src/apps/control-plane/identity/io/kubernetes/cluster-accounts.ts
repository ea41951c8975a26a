import { ACCOUNT_AUDIENCE } from "../../../../../core/identity/token-text.ts";
import type { KubernetesObject } from "../../../../../core/kubernetes/object.ts";
import { POD, SERVICE_ANNOTATION } from "../../../../../core/kubernetes/pod-readiness.ts";
import { MeshError } from "../../../../../core/model/mesh-error.ts";
import { isName } from "../../../../../core/model/names.ts";
import type { KubernetesApi } from "../../../../../ports/kubernetes-api.ts";
import { type Account, accountOf, type ReviewStatus } from "../../core/accounts.ts";
import type { Accounts } from "../../ports/accounts.ts";
import type { PodStates } from "./pod-states.ts";

const TOKEN_REVIEW = {
  apiVersion: "authentication.k8s.io/v1",
  kind: "TokenReview",
  plural: "tokenreviews",
};

/** A JWT. That of a pod has about 1,200 characters. */
const TOKEN = /^[\w-]{1,2048}\.[\w-]{1,8192}\.[\w-]{1,2048}$/;

/** Callers need no credential to cause a review, and must not flood the API server through a replica. */
const MAX_OPEN_REVIEWS = 32;

/** Asks the API server for each token, since only it knows whether the pod still exists. */
export function clusterAccounts(
  api: KubernetesApi,
  roles: readonly string[],
  pods: PodStates,
): Accounts {
  let open = 0;
  return {
    roles,
    serviceOf: (account) => serviceOf(api, account),
    readinessOf: (holder, known, signal) => pods.next(holder, known, signal),
    async review(token) {
      if (!TOKEN.test(token))
        throw new MeshError("UNAUTHENTICATED", "that is not the token of a service account");
      if (open >= MAX_OPEN_REVIEWS)
        throw new MeshError("NOT_SYNCED", "too many pods are joining at this replica; retry");
      open++;
      const spec = { token, audiences: [ACCOUNT_AUDIENCE] };
      const { status = {} } = await api
        .create<{ status?: ReviewStatus }>(TOKEN_REVIEW, { spec })
        .catch(({ message }: Error) => {
          // Also for a refusal: that is of this replica's credential, and says nothing of the pod's.
          throw new MeshError(
            "NOT_SYNCED",
            `the replica cannot have the token reviewed: ${message}`,
          );
        })
        .finally(() => open--);
      return accountOf(status, ACCOUNT_AUDIENCE);
    },
  };
}

/** A replica without the right to read pods gives each pod only the name of its account. */
async function serviceOf(
  api: KubernetesApi,
  { namespace, pod }: Account,
): Promise<string | undefined> {
  if (pod === undefined) return undefined;
  const found = await api
    .get<KubernetesObject>(POD, { namespace, name: pod.name })
    .catch(({ code, message }: MeshError) => {
      if (code === "PERMISSION_DENIED") return undefined;
      throw new MeshError("NOT_SYNCED", `the replica cannot read the pod: ${message}`);
    });
  const service = found?.metadata.annotations?.[SERVICE_ANNOTATION] ?? "";
  return found?.metadata.uid === pod.uid && isName(service) ? service : undefined;
}
