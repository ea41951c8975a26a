import type { PodReadiness } from "../../../../core/kubernetes/pod-readiness.ts";
import type { Account } from "../core/accounts.ts";

/** The service accounts of a Kubernetes cluster. */
export interface Accounts {
  /** `NAMESPACE/ACCOUNT=ROLE` for those that are no services. */
  readonly roles: readonly string[];
  /** @throws MeshError UNAUTHENTICATED for a token that is refused, NOT_SYNCED when Kubernetes cannot tell now */
  review(token: string): Promise<Account>;
  /** The service that its pod names. @throws MeshError NOT_SYNCED */
  serviceOf(account: Account): Promise<string | undefined>;
  /** Of the pod of that holder. It waits for some time while that is what the caller knows. */
  readinessOf(
    holder: string,
    known: PodReadiness | undefined,
    signal: AbortSignal,
  ): Promise<PodReadiness>;
}
