import type { ConnectionPermits, PermitHolder } from "../../../ports/connection-permits.ts";
import type { AttemptLimits } from "../../../ports/exchange.ts";
import type { EndpointConnection } from "../endpoint/endpoint-connection.ts";
import { PoolPermits } from "../endpoint/pool-permits.ts";

/** A client that needs a connection to an endpoint. */
export interface ConnectionClient {
  /** The limit has room for its connection. */
  open(): EndpointConnection;
  /** The endpoint should no longer serve the client, which was still waiting. */
  turnedAway(why: string): void;
}

/** The connections to one process of an endpoint, and the clients that wait for room in order of arrival. */
class EndpointQueue implements PermitHolder {
  readonly open = new Map<ConnectionClient, EndpointConnection>();
  readonly waiting = new Map<ConnectionClient, AttemptLimits>();
  readonly #permits: PoolPermits;

  constructor(key: string, shared: ConnectionPermits | undefined) {
    this.#permits = new PoolPermits(shared, `tcp ${key}`, this);
  }

  permitted(): void {
    for (const [client, limits] of this.waiting) {
      if (this.open.size >= limits.maxConnectionsPerEndpoint) return;
      const releasePermit = this.#permits.take(limits);
      if (releasePermit === undefined) return;
      this.waiting.delete(client);
      const connection = client.open();
      connection.releasePermit = releasePermit;
      this.open.set(client, connection);
    }
  }

  /** Each connection belongs to its client, so none can be closed. */
  reclaim(): void {}
}

/** The unshared connections to each process of an endpoint. */
export class OpenConnections {
  readonly #byKey = new Map<string, EndpointQueue>();
  readonly #permits: ConnectionPermits | undefined;

  constructor(permits?: ConnectionPermits) {
    this.#permits = permits;
  }

  /** Number of processes with such connections. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Whether this process alone has reached the limit. */
  isFull(key: string, { maxConnectionsPerEndpoint }: AttemptLimits): boolean {
    return (this.#byKey.get(key)?.open.size ?? 0) >= maxConnectionsPerEndpoint;
  }

  /** Has the client open its connection now, or when the limit has room. */
  add(key: string, limits: AttemptLimits, client: ConnectionClient): void {
    const queue = this.#byKey.get(key) ?? new EndpointQueue(key, this.#permits);
    this.#byKey.set(key, queue);
    queue.waiting.set(client, limits);
    queue.permitted();
  }

  /** The client's connection has ended, or the client no longer waits. */
  delete(key: string, client: ConnectionClient): void {
    const queue = this.#byKey.get(key);
    if (queue === undefined) return;
    queue.waiting.delete(client);
    if (queue.open.delete(client)) queue.permitted();
    if (queue.open.size + queue.waiting.size === 0) this.#byKey.delete(key);
  }

  /** Breaks off the connections to one process. */
  cut(key: string, why: string): void {
    const queue = this.#byKey.get(key);
    for (const connection of queue?.open.values() ?? []) connection.breakOff(why);
    for (const client of [...(queue?.waiting.keys() ?? [])]) client.turnedAway(why);
  }
}
