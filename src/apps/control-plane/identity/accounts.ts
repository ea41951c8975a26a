import type { PodReadiness } from "../../../shared/kubernetes/core/pod-readiness.ts";
import type { ServiceAccount } from "./core/accounts.ts";

export interface KubernetesAccounts {
  /** Role rules, as `NAMESPACE/ACCOUNT=ROLE`, for the accounts whose role is not `service`. */
  readonly roles: readonly string[];
  /** @throws MeshError UNAUTHENTICATED for a rejected token, NOT_SYNCED if Kubernetes is unavailable */
  review(token: string): Promise<ServiceAccount>;
  /** Returns the service named by the annotation of the account's pod. @throws MeshError NOT_SYNCED */
  serviceOf(account: ServiceAccount): Promise<string | undefined>;
  /** Long-polls the readiness of a holder's pod: resolves when it differs from `known`, or after a timeout. */
  readinessOf(
    holder: string,
    known: PodReadiness | undefined,
    signal: AbortSignal,
  ): Promise<PodReadiness>;
}
