import type { ServiceKey } from "../shared/core/names.ts";
import type { ServiceView } from "./core/service-view.ts";
import type { DiscoveryForFollowers, Follower } from "./follower.ts";

/** The key under which requests wait for a change to any service. No real service has this key. */
const ANY = "" as ServiceKey;

/** Implements long polling: lets requests wait for a service's next version. `ServedLists` makes drains wait for them. */
export class ServiceLongPolls implements Follower {
  readonly #discovery: DiscoveryForFollowers;
  readonly #waits = new Map<ServiceKey, Set<() => void>>();

  #isFollowing = false;

  constructor(discovery: DiscoveryForFollowers) {
    this.#discovery = discovery;
  }

  /**
   * Resolves once the service's version differs from `version`, possibly at once, or when `signal` aborts.
   * @param version `newestVersion` of the caller's last answer; -1 without one
   */
  async changedSince(key: ServiceKey, version: number, signal: AbortSignal): Promise<ServiceView> {
    this.#follow();
    const view = this.#discovery.hold(key);
    try {
      if (newestVersion(view) === version && !signal.aborted) await this.#change(key, signal);
      return view;
    } finally {
      this.#discovery.release(key);
    }
  }

  async next(signal: AbortSignal): Promise<void> {
    this.#follow();
    if (!signal.aborted) await this.#change(ANY, signal);
  }

  changed({ key }: ServiceView): boolean {
    const isHeard = this.#end(key);
    return this.#end(ANY) || isHeard;
  }

  /** Wakes all waiting requests, because results become authoritative once the replica is complete. */
  completed(): void {
    for (const key of [...this.#waits.keys()]) this.#end(key);
  }

  restored(): void {
    this.completed();
  }

  #follow(): void {
    if (!this.#isFollowing) this.#discovery.follow(this);
    this.#isFollowing = true;
  }

  /** @returns whether any request was waiting */
  #end(key: ServiceKey): boolean {
    const waits = this.#waits.get(key);
    this.#waits.delete(key);
    for (const resolve of waits ?? []) resolve();
    return waits !== undefined;
  }

  #change(key: ServiceKey, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const waits = this.#waits.getOrInsertComputed(key, () => new Set());
      waits.add(resolve);
      const giveUp = (): void => {
        waits.delete(resolve);
        if (waits.size === 0 && this.#waits.get(key) === waits) this.#waits.delete(key);
        resolve();
      };
      signal.addEventListener("abort", giveUp, { once: true });
    });
  }
}

/** Returns a version that increases with every change to the service's endpoints or defaults. */
export function newestVersion({ version, serviceVersion }: ServiceView): number {
  return Math.max(version, serviceVersion);
}
