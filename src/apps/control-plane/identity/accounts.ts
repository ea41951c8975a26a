import type { PodReadiness } from "../../../shared/kubernetes/core/pod-readiness.ts";
import type { Account } from "./core/accounts.ts";

export interface Accounts {
  /** Role rules, as `NAMESPACE/ACCOUNT=ROLE`, for the accounts whose role is not `service`. */
  readonly roles: readonly string[];
  /** @throws MeshError UNAUTHENTICATED for a rejected token, NOT_SYNCED if Kubernetes is unavailable */
  review(token: string): Promise<Account>;
  /** Returns the service named by the annotation of the account's pod. @throws MeshError NOT_SYNCED */
  serviceOf(account: Account): Promise<string | undefined>;
  /** Long-polls the readiness of a holder's pod: resolves when it differs from `known`, or after a timeout. */
  readinessOf(
    holder: string,
    known: PodReadiness | undefined,
    signal: AbortSignal,
  ): Promise<PodReadiness>;
}
