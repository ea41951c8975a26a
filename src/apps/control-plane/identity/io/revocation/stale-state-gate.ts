import { parseSpiffeId } from "../../../../../shared/core/spiffe-id.ts";
import type { Authorizer, Principal } from "../../../../../shared/listener/authorizer.ts";
import type { AuthorityStore } from "../../authority-store.ts";
import type { Authority } from "../../core/authority.ts";

const RESTORED =
  "this replica was restored from a backup, and cannot know what was revoked since until it has read JetStream; start NATS, or ask another replica";

const WITHOUT_GUARDS =
  "this replica does not have the cluster's Access and Rights yet; it needs NATS, and `weir check` says whether JetStream must be repaired";

/** A marker in a restored state directory, kept until the replica has compared its state with the cluster's. */
export interface RestoreMark {
  /** Never throws: a leftover marker only causes another comparison. */
  remove(): void;
}

/** Stops a replica from serving while its state may lack the cluster's revocations or access rules. */
export class StaleStateGate implements Authorizer {
  readonly #authority: () => Authority;
  #mark: RestoreMark | undefined;
  #store: AuthorityStore | undefined;

  constructor(authority: () => Authority, mark: RestoreMark | undefined) {
    this.#authority = authority;
    this.#mark = mark;
  }

  follow(store: AuthorityStore): void {
    this.#store = store;
  }

  /** Why this replica may be missing revocations, or `undefined` if it is up to date. */
  get whyOutdated(): string | undefined {
    if (this.#mark === undefined) return undefined;
    if (this.#store === undefined || this.#store.shared?.wasRead() === false) return RESTORED;
    this.#mark.remove();
    this.#mark = undefined;
    return undefined;
  }

  refusal(): undefined {
    return undefined;
  }

  /**
   * Returns why access cannot be decided yet. Operators do not wait for the Rights resources, so that they can repair
   * the store.
   */
  whyUnsure(principal?: Principal): string | undefined {
    const { mode, guards } = this.#authority();
    const shared = this.#store?.shared;
    const lacksGuards =
      mode === "strict" && (guards?.count ?? 0) > 0 && shared?.hasCopy() === false;
    if (!lacksGuards || parseSpiffeId(principal?.name ?? "")?.role === "operator")
      return this.whyOutdated;
    return this.whyOutdated ?? WITHOUT_GUARDS;
  }
}
