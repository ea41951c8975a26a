import type { ServiceKey } from "../../../core/model/names.ts";
import type { OriginPosition } from "../../../core/model/version-vector.ts";

/** How long subscriptions wait for changes that their agent saw elsewhere: replicas are milliseconds apart. */
export const CATCH_UP_MS = 2_000;

/**
 * Changes that have not arrived by then are lost: their origin died with them, and no other replica has
 * them. While a replica is out of reach, the time starts again.
 */
export const GIVE_UP_MS = 30_000;

/**
 * Resolves with true once this replica has received all of `seen`, and with false after the time;
 * never rejects. An origin that this replica has forgotten counts as received.
 */
export type WhenCaughtUp = (seen: readonly OriginPosition[], timeoutMs: number) => Promise<boolean>;

/** The services that a request subscribes to. */
type Wanted = readonly ServiceKey[] | "all";

/** A stream's requests, held back until this replica has what the agent saw elsewhere. */
export class DeferredSubscriptions {
  #held: { readonly request: () => void; readonly wanted: Wanted }[] | undefined;

  get isHolding(): boolean {
    return this.#held !== undefined;
  }

  hold(): void {
    this.#held ??= [];
  }

  /** Runs a request at once, or when held requests are released. @param wanted the services that it subscribes to */
  run(request: () => void, wanted: () => Wanted = () => []): void {
    if (this.#held === undefined) request();
    else this.#held.push({ request, wanted: wanted() });
  }

  /** Whether a held request subscribes to the service. */
  wants(key: ServiceKey): boolean {
    return (this.#held ?? []).some(({ wanted }) => wanted === "all" || wanted.includes(key));
  }

  /** The services that held requests subscribe to. @param all returns every known service */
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

  /** The stream is gone, and its held requests with it. */
  drop(): void {
    this.#held = undefined;
  }
}
