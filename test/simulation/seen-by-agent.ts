import type { Endpoint, EndpointRemoval } from "../../src/shared/core/endpoint.ts";
import type { ServiceKey } from "../../src/shared/core/names.ts";

/** Processes are ranked by their first registration. The registration id breaks a tie. */
function isNewerProcess(one: Endpoint, other: Endpoint): boolean {
  if (!one.firstRegistered || !other.firstRegistered) return false;
  if (one.firstRegistered === other.firstRegistered)
    return one.registrationId > other.registrationId;
  return one.registrationId !== other.registrationId && one.firstRegistered > other.firstRegistered;
}

/**
 * The drains and removals that one agent process has received. Tracked independently of the agent's own state, so that
 * the agent can be checked against them.
 */
export class AgentObservations {
  /** Operator revision at which a registration was seen draining. */
  readonly #draining = new Map<string, number>();
  /** The operator revision of each removed registration. Only a higher revision revives the registration. */
  readonly #gone = new Map<string, number>();
  /** The last operator revision seen, not the highest: a replica that lost its disk counts from 0 again. */
  readonly #revisions = new Map<string, number>();
  /** The last endpoint seen, by service and id. */
  readonly #last = new Map<string, Endpoint>();
  readonly #replaced = new Set<string>();
  readonly #deferred = new Map<ServiceKey, Endpoint[]>();

  endpoint(key: ServiceKey, endpoint: Endpoint): void {
    const { registrationId, operatorRevision, state } = endpoint;
    const name = `${key}/${endpoint.id}`;
    const last = this.#last.get(name);
    if (last !== undefined && isNewerProcess(endpoint, last)) {
      this.#replaced.add(last.registrationId);
    }
    this.#last.set(name, endpoint);
    this.#revisions.set(registrationId, operatorRevision);
    const gone = this.#gone.get(registrationId);
    if (gone !== undefined && operatorRevision > gone) this.#gone.delete(registrationId);
    const drained = this.#draining.get(registrationId);
    if (state === "draining") {
      this.#draining.set(registrationId, Math.max(drained ?? 0, operatorRevision));
    } else if (drained !== undefined && operatorRevision > drained) {
      this.#draining.delete(registrationId);
    }
  }

  /** Notes an outdated endpoint from an unsettled replica. It counts as seen only if a settled replica still lists it. */
  defer(key: ServiceKey, endpoint: Endpoint): void {
    this.#deferred.getOrInsert(key, []).push(endpoint);
  }

  withdraw(key: ServiceKey, isReplaced: (deferred: Endpoint) => boolean): void {
    this.#deferred.set(key, this.#deferred.get(key)?.filter((one) => !isReplaced(one)) ?? []);
  }

  /** A settled delta or resumption confirms the endpoints that it does not repeat. */
  confirm(key: ServiceKey): void {
    for (const endpoint of this.#deferred.get(key) ?? []) this.endpoint(key, endpoint);
    this.#deferred.delete(key);
  }

  /** Records removals. An upsert of the same registration in the same update overrides its removal. */
  removals(removals: readonly EndpointRemoval[], upserts: readonly Endpoint[]): void {
    for (const { registrationId, reason } of removals) {
      if (reason === "expired") continue;
      if (upserts.some((endpoint) => endpoint.registrationId === registrationId)) continue;
      const seen = this.#revisions.get(registrationId) ?? 0;
      this.#gone.set(registrationId, Math.max(seen, this.#draining.get(registrationId) ?? 0));
    }
  }

  /** Whether the agent has seen a newer process replace this endpoint. */
  wasReplaced({ registrationId }: Endpoint): boolean {
    return this.#replaced.has(registrationId);
  }

  /** Returns why the agent must not pick one of its endpoints, or `undefined` if it may. */
  whyNotSelectable({ registrationId, state }: Endpoint): string | undefined {
    if (this.#gone.has(registrationId)) return "whose end it has seen";
    if (state !== "draining" && this.#draining.has(registrationId))
      return "whose drain it has seen";
    return undefined;
  }
}
