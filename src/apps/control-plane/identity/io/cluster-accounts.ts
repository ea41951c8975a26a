import { ACCOUNT_AUDIENCE } from "../../../../core/identity/token-text.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { KubernetesApi } from "../../../../ports/kubernetes-api.ts";
import { accountOf, type ReviewStatus } from "../core/accounts.ts";
import type { Accounts } from "../ports/accounts.ts";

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
export function clusterAccounts(api: KubernetesApi, roles: readonly string[]): Accounts {
  let open = 0;
  return {
    roles,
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
