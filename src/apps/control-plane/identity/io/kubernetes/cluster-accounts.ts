import { K8S_TOKEN_AUDIENCE } from "../../../../../identity/core/token-text.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { isName } from "../../../../../shared/core/names.ts";
import type { KubernetesObject } from "../../../../../shared/kubernetes/core/object.ts";
import {
  POD_KIND,
  SERVICE_ANNOTATION,
} from "../../../../../shared/kubernetes/core/pod-readiness.ts";
import type { KubernetesApi } from "../../../../../shared/kubernetes/kubernetes-api-types.ts";
import type { KubernetesAccounts } from "../../accounts.ts";
import { accountOf, type ServiceAccount, type TokenReviewStatus } from "../../core/accounts.ts";
import type { PodStates } from "./pod-states.ts";

const TOKEN_REVIEW = {
  apiVersion: "authentication.k8s.io/v1",
  kind: "TokenReview",
  plural: "tokenreviews",
};

/** Matches a JWT. A pod's token has about 1,200 characters. */
const TOKEN = /^[\w-]{1,2048}\.[\w-]{1,8192}\.[\w-]{1,2048}$/;

/** Limits concurrent TokenReviews, so that unauthenticated callers cannot flood the API server. */
const MAX_OPEN_REVIEWS = 32;

/** Verifies every service account token with the API server, which alone knows whether the pod still exists. */
export function createAccountVerifier(
  api: KubernetesApi,
  roles: readonly string[],
  pods: PodStates,
): KubernetesAccounts {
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
      const spec = { token, audiences: [K8S_TOKEN_AUDIENCE] };
      const { status = {} } = await api
        .create<{ status?: TokenReviewStatus }>(TOKEN_REVIEW, { spec })
        .catch(({ message }: Error) => {
          // An authorisation error is retryable too: it concerns this replica's credential, not the pod's.
          throw new MeshError(
            "NOT_SYNCED",
            `the replica cannot have the token reviewed: ${message}`,
          );
        })
        .finally(() => open--);
      return accountOf(status, K8S_TOKEN_AUDIENCE);
    },
  };
}

/** Returns the service named by the pod's annotation, or `undefined` if there is none or pods may not be read. */
async function serviceOf(
  api: KubernetesApi,
  { namespace, pod }: ServiceAccount,
): Promise<string | undefined> {
  if (pod === undefined) return undefined;
  const found = await api
    .get<KubernetesObject>(POD_KIND, { namespace, name: pod.name })
    .catch(({ code, message }: MeshError) => {
      if (code === "PERMISSION_DENIED") return undefined;
      throw new MeshError("NOT_SYNCED", `the replica cannot read the pod: ${message}`);
    });
  const service = found?.metadata.annotations?.[SERVICE_ANNOTATION] ?? "";
  return found?.metadata.uid === pod.uid && isName(service) ? service : undefined;
}
