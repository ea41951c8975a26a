import type { ListProtocol } from "../../discovery/core/drain-state/blocker.ts";

/**
 * How long each kind of client may call an instance after it was given a list, with its default settings. The times of the
 * registries include 5 s for a slow refresh and a last request. Sources:
 * - Spring Cloud LoadBalancer keeps any registry's list for 35 s (`LoadBalancerCacheProperties.ttl`), and Ribbon for 30 s.
 * - Eureka's clients fetch the registry every 30 s (`DefaultEurekaClientConfig.getRegistryFetchIntervalSeconds`).
 * - Spring Cloud Consul reads when its balancer's cache has expired, and Traefik every 15 s (`refreshInterval`).
 * - Nacos' gRPC clients receive a push, and its HTTP clients poll at the interval that Weir names (`cacheMillis`).
 *
 * The other clients have no cache of a known duration. Their 9 s end before Docker kills a container.
 */
export const DEFAULT_CACHE_MS = {
  dns: 9_000,
  resolve: 9_000,
  "consul-watch": 9_000,
  consul: 40_000,
  nacos: 45_000,
  eureka: 70_000,
} as const;

/** `consul-watch` is a client that sends blocking queries, and so receives each change at once. */
export type ReaderKind = keyof typeof DEFAULT_CACHE_MS;

export const PROTOCOL_OF_READER: Readonly<Record<ReaderKind, ListProtocol>> = {
  dns: "DNS",
  resolve: "Resolve",
  "consul-watch": "Consul",
  consul: "Consul",
  nacos: "Nacos",
  eureka: "Eureka",
};

/** Reads within this time share an entry, which bounds the number of entries. */
const MERGED_WITHIN_MS = 250;

interface Served {
  readonly version: number;
  readonly firstAtMs: number;
  lastAtMs: number;
}

/** The recent lists that one kind of reader was given. Readers are not told apart, because several can share an address. */
export class ListHistory {
  /** Oldest first. */
  #served: Served[] = [];

  get lastAtMs(): number {
    return this.#served.at(-1)?.lastAtMs ?? Number.NEGATIVE_INFINITY;
  }

  add(version: number, nowMs: number, cacheMs: number): void {
    const last = this.#served.at(-1);
    if (last && (last.version === version || nowMs - last.firstAtMs < MERGED_WITHIN_MS)) {
      last.lastAtMs = nowMs;
      return;
    }
    this.#served = this.#served.filter(({ lastAtMs }) => nowMs - lastAtMs < cacheMs);
    this.#served.push({ version, firstAtMs: nowMs, lastAtMs: nowMs });
  }

  /** Returns when a list from before `version` was last given out. */
  lastAtMsBefore(version: number): number {
    const last = this.#served.findLast((one) => one.version < version);
    return last?.lastAtMs ?? Number.NEGATIVE_INFINITY;
  }
}
