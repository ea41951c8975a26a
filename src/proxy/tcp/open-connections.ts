import type { EndpointConnection } from "../connections/endpoint-connection.ts";
import { PoolPermits } from "../connections/pool-permits.ts";
import type { AttemptLimits } from "../exchange.ts";
import type { ConnectionPermits, PermitHolder } from "../relay/connection-permits.ts";

export interface QueuedTcpClient {
  /** Called once the connection limit allows the connection. */
  open(): EndpointConnection;
  /** Called on a waiting client when the endpoint's connections are aborted. */
  turnedAway(why: string): void;
}

/** The open connections to one endpoint process, and a FIFO queue of clients that wait for the connection limit. */
class EndpointQueue implements PermitHolder {
  readonly open = new Map<QueuedTcpClient, EndpointConnection>();
  readonly waiting = new Map<QueuedTcpClient, AttemptLimits>();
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

  /** A no-op: each connection is in use by its client, so there is no idle connection to close. */
  reclaim(): void {}
}

export class TcpConnectionLimiter {
  readonly #byKey = new Map<string, EndpointQueue>();
  readonly #permits: ConnectionPermits | undefined;

  constructor(permits?: ConnectionPermits) {
    this.#permits = permits;
  }

  /** The number of endpoint processes that have open connections or waiting clients. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Whether the endpoint's connection limit is reached, counting only connections from this proxy process. */
  isFull(key: string, { maxConnectionsPerEndpoint }: AttemptLimits): boolean {
    return (this.#byKey.get(key)?.open.size ?? 0) >= maxConnectionsPerEndpoint;
  }

  /** Calls `client.open()` as soon as the connection limit allows it. */
  add(key: string, limits: AttemptLimits, client: QueuedTcpClient): void {
    const queue = this.#byKey.get(key) ?? new EndpointQueue(key, this.#permits);
    this.#byKey.set(key, queue);
    queue.waiting.set(client, limits);
    queue.permitted();
  }

  delete(key: string, client: QueuedTcpClient): void {
    const queue = this.#byKey.get(key);
    if (queue === undefined) return;
    queue.waiting.delete(client);
    if (queue.open.delete(client)) queue.permitted();
    if (queue.open.size + queue.waiting.size === 0) this.#byKey.delete(key);
  }

  /** Aborts all connections to one endpoint process, and rejects its waiting clients. */
  cut(key: string, why: string): void {
    const queue = this.#byKey.get(key);
    for (const connection of queue?.open.values() ?? []) connection.breakOff(why);
    for (const client of [...(queue?.waiting.keys() ?? [])]) client.turnedAway(why);
  }
}
