import type { Account } from "../core/accounts.ts";

/** The service accounts of a Kubernetes cluster. */
export interface Accounts {
  /** `NAMESPACE/ACCOUNT=ROLE` for those that are no services. */
  readonly roles: readonly string[];
  /** @throws MeshError UNAUTHENTICATED for a token that is refused, NOT_SYNCED when Kubernetes cannot tell now */
  review(token: string): Promise<Account>;
}
