import type { ServiceKey } from "../../shared/core/names.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";

/** How long subscriptions wait for changes that their agent saw at another replica. Normal lag is milliseconds. */
export const CATCH_UP_TIMEOUT_MS = 2_000;

/**
 * Resolves with true once this replica has received all changes up to `seen`, or with false on timeout. Never rejects.
 * Does not wait for changes from a replica that this replica has forgotten.
 */
export type WaitForCatchUp = (
  seen: readonly OriginPosition[],
  timeoutMs: number,
) => Promise<boolean>;

type RequestedServices = readonly ServiceKey[] | "all";

/** Defers a stream's requests until this replica has the changes that the agent saw at another replica. */
export class DeferredSubscriptions {
  #held: { readonly request: () => void; readonly wanted: RequestedServices }[] | undefined;

  get isDeferring(): boolean {
    return this.#held !== undefined;
  }

  hold(): void {
    this.#held ??= [];
  }

  /** Runs a request at once, or queues it until `release`. @param wanted the services that it subscribes to */
  run(request: () => void, wanted: () => RequestedServices = () => []): void {
    if (this.#held === undefined) request();
    else this.#held.push({ request, wanted: wanted() });
  }

  wants(key: ServiceKey): boolean {
    return (this.#held ?? []).some(({ wanted }) => wanted === "all" || wanted.includes(key));
  }

  /** Returns the services that the deferred requests subscribe to. @param all returns every known service */
  wanted(all: () => ServiceKey[]): ServiceKey[] {
    const held = this.#held ?? [];
    if (held.some(({ wanted }) => wanted === "all")) return all();
    return held.flatMap(({ wanted }) => (wanted === "all" ? [] : wanted));
  }

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const { request } of held) request();
  }

  drop(): void {
    this.#held = undefined;
  }
}
