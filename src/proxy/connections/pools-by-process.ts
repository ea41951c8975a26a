import { isSameConnectionTarget } from "../../routing/core/same-place.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { hasHostAddressChanged } from "../../shared/network/host-lookup.ts";
import { repeatTogether } from "../../shared/timing/repeat.ts";
import { backgroundTimers } from "../../shared/timing/system-clock.ts";
import type { EndpointConnection } from "./endpoint-connection.ts";

export const SWEEP_INTERVAL_MS = 1_000;

/** The connections to one port of one process of an endpoint. */
export interface ConnectionPool {
  readonly target: AttemptTarget;
  readonly connections: Iterable<EndpointConnection>;
  /** Whether the pool has no connections and no waiting requests. */
  readonly isUnused: boolean;
  /** Closes connections that were idle for too long. Called every `SWEEP_INTERVAL_MS`, even after `retire`. */
  sweep(): void;
  /** Closes idle connections at once, and busy ones after their last request. */
  retire(): void;
  destroy(): void;
}

export class PoolsByProcess<Pool extends ConnectionPool> {
  /** Pools by endpoint key. Most processes use one port, and so have one pool. */
  readonly #pools = new Map<string, Pool[]>();
  /** Pools of endpoints that have left, until their last request ends. */
  readonly #retired = new Set<Pool>();
  readonly #newPool: (target: AttemptTarget) => Pool;
  readonly #stopSweeps: () => void;

  constructor(newPool: (target: AttemptTarget) => Pool) {
    this.#newPool = newPool;
    this.#stopSweeps = repeatTogether(backgroundTimers, SWEEP_INTERVAL_MS, () => this.#sweep());
  }

  /** Number of processes with open pools. */
  get size(): number {
    return this.#pools.size;
  }

  poolFor(target: AttemptTarget): Pool {
    const known = this.#pools.get(target.key);
    if (known !== undefined) {
      for (const pool of known) if (isSameConnectionTarget(pool.target, target)) return pool;
      // An endpoint can change its address and keep its registration id. Retire the connections to the old address.
      if (known.some((pool) => pool.target.address.value !== target.address.value)) {
        this.retire(target.key);
      }
    }
    const pool = this.#newPool(target);
    this.#pools.set(target.key, [...(this.#pools.get(target.key) ?? []), pool]);
    return pool;
  }

  /**
   * Closes the connections to a draining or removed endpoint: idle ones at once, busy ones after their request. Later
   * requests open new connections.
   */
  retire(key: string): void {
    const pools = this.#pools.get(key) ?? [];
    this.#pools.delete(key);
    for (const pool of pools) {
      pool.retire();
      if (!pool.isUnused) this.#retired.add(pool);
    }
  }

  /** Retires an endpoint's pools. Aborts upgraded connections at once, and other connections after `graceMs`. */
  cut(key: string, why: string, graceMs: number): void {
    this.retire(key);
    for (const pool of this.#retired) {
      if (pool.target.key !== key) continue;
      for (const connection of pool.connections)
        if (connection.isUpgraded) connection.breakOff(why);
      setTimeout(() => {
        for (const connection of pool.connections) connection.breakOff(why);
      }, graceMs).unref();
    }
  }

  destroy(): void {
    this.#stopSweeps();
    for (const pool of [...this.#pools.values()].flat().concat([...this.#retired])) pool.destroy();
    this.#pools.clear();
    this.#retired.clear();
  }

  #sweep(): void {
    for (const [key, pools] of this.#pools) {
      for (const pool of pools) pool.sweep();
      // Drop unused pools, because an endpoint may leave without a `retire` call.
      if (pools.every(({ isUnused }) => isUnused)) this.#pools.delete(key);
      else if (pools.some(leadsToFormerAddress)) this.retire(key);
    }
    for (const pool of this.#retired) {
      pool.sweep();
      if (pool.isUnused) this.#retired.delete(pool);
    }
  }
}

function leadsToFormerAddress({ target: { address }, connections }: ConnectionPool): boolean {
  if (address.kind !== "hostname") return false;
  const sockets = Array.from(connections, ({ socket }) => socket);
  return hasHostAddressChanged(address.value, sockets);
}
