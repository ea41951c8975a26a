import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { endpointAddressKeys } from "./mirrored-service.ts";

interface Hold {
  readonly endpoint: Endpoint;
  /** Since when the external registry is known not to list the endpoint. */
  readonly unlistedSinceMs: number | undefined;
  readonly isReleased: boolean;
}

/** Whether the external registry lists an endpoint; `undefined` while the mirror cannot read that registry. */
export type ListingCheck = (endpoint: Endpoint, isIdReused?: boolean) => boolean | undefined;

/** Limits the memory for removed endpoints during a long outage of the external registry. */
const MAX_RETIRED = 1_000;

/**
 * Decides which draining or removed endpoints may still get requests from the external registry's clients. An endpoint
 * is released when that registry has not listed it for as long as clients cache their lists.
 */
export class DrainHolds {
  #endpoints: readonly Endpoint[] | undefined;
  #retired: readonly Endpoint[] = [];
  #holds = new Map<string, Hold>();

  /** The endpoints that Weir has removed, and that are still held. */
  get retired(): readonly Endpoint[] {
    return this.#retired;
  }

  isHeld({ registrationId }: Endpoint): boolean {
    const hold = this.#holds.get(registrationId);
    if (hold !== undefined) return !hold.isReleased;
    // Until Weir's list is known, any endpoint may be listed.
    return this.#endpoints?.some((one) => one.registrationId === registrationId) ?? true;
  }

  /** @returns the endpoints that were newly held or released */
  update(
    endpoints: readonly Endpoint[],
    isListed: ListingCheck,
    cacheMs: number,
    nowMs: number,
  ): Endpoint[] {
    const present = new Set(endpoints.map(({ registrationId }) => registrationId));
    const retired = [...this.#retired, ...(this.#endpoints ?? [])]
      .filter(({ registrationId }) => !present.has(registrationId))
      .slice(-MAX_RETIRED);
    const taken = new Set(retired.length > 0 ? endpoints.flatMap(entryKeys) : []);
    const former = this.#holds;
    const next = (endpoint: Endpoint, listed: boolean | undefined): Hold => {
      const hold = former.get(endpoint.registrationId);
      if (hold?.isReleased && listed !== true) return hold;
      const unlistedSinceMs = listed === false ? (hold?.unlistedSinceMs ?? nowMs) : undefined;
      const isReleased = unlistedSinceMs !== undefined && nowMs - unlistedSinceMs >= cacheMs;
      return { endpoint, unlistedSinceMs, isReleased };
    };
    // An entry with a successor's address is the successor's. An entry with only its id may still have the old address.
    const isStillListed = (one: Endpoint): boolean | undefined =>
      !endpointAddressKeys(one).some((key) => taken.has(key)) && isListed(one, taken.has(one.id));
    const holds = [
      ...endpoints
        .filter(({ state }) => state === "draining")
        .map((one) => next(one, isListed(one))),
      ...retired.map((one) => next(one, isStillListed(one))),
    ];
    this.#holds = new Map(holds.map((hold) => [hold.endpoint.registrationId, hold]));
    this.#endpoints = endpoints;
    this.#retired = retired.filter((one) => this.isHeld(one));
    return holds
      .filter(
        ({ endpoint, isReleased }) =>
          former.get(endpoint.registrationId)?.isReleased !== isReleased,
      )
      .map(({ endpoint }) => endpoint);
  }
}

function entryKeys(endpoint: Endpoint): string[] {
  return [endpoint.id, ...endpointAddressKeys(endpoint)];
}
