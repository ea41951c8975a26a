import { parseSpiffeId } from "../../../../../core/identity/spiffe-id.ts";
import type { Authorizer, Principal } from "../../../../../ports/authorizer.ts";
import type { Authority } from "../../core/authority.ts";
import type { AuthorityStore } from "../../ports/authority-store.ts";

const RESTORED =
  "this replica was restored from a backup, and cannot know what was revoked since until it has read JetStream; start NATS, or ask another replica";

const WITHOUT_GUARDS =
  "this replica does not have the cluster's Access and Rights yet; it needs NATS, and `weir check` says whether JetStream must be repaired";

/** Stays in a state directory from its restore until a replica has compared it with the cluster's state. */
export interface RestoreMark {
  /** Never throws: a mark that stays costs only another comparison. */
  remove(): void;
}

/** Keeps a replica from serving by a state that may lack what the cluster refuses. */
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

  /** Why even a valid credential may have been ended; `undefined` when none can. */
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

  /** Operators need no Rights, and must be able to repair the store. */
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
