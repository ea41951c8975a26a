import type { Socket } from "node:net";

/** Tracks the open sockets of undici's pools, because a pool stops tracking a socket when it is upgraded. */
export class PoolSockets<Pool> {
  readonly #byKey = new Map<string, Map<Pool, Set<Socket>>>();

  /** @param key identifies the endpoint's process */
  add(key: string, pool: Pool, socket: Socket): void {
    const pools = this.#byKey.get(key) ?? new Map<Pool, Set<Socket>>();
    const sockets = pools.get(pool) ?? new Set();
    this.#byKey.set(key, pools.set(pool, sockets.add(socket)));
    socket.once("close", () => {
      sockets.delete(socket);
      if (sockets.size === 0) pools.delete(pool);
      if (pools.size === 0) this.#byKey.delete(key);
    });
  }

  /** Returns the open sockets to one endpoint process by pool, including the pools that are closing. */
  of(key: string): ReadonlyMap<Pool, ReadonlySet<Socket>> {
    return this.#byKey.get(key) ?? new Map();
  }
}
