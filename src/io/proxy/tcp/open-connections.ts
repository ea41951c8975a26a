import type { EndpointConnection } from "../endpoint/endpoint-connection.ts";

/** The unshared connections to each process of an endpoint. */
export class OpenConnections {
  readonly #byKey = new Map<string, Set<EndpointConnection>>();

  /** Number of processes with such connections. */
  get size(): number {
    return this.#byKey.size;
  }

  countOf(key: string): number {
    return this.#byKey.get(key)?.size ?? 0;
  }

  add(key: string, connection: EndpointConnection): void {
    this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(connection));
  }

  delete(key: string, connection: EndpointConnection): void {
    const connections = this.#byKey.get(key);
    connections?.delete(connection);
    if (connections?.size === 0) this.#byKey.delete(key);
  }

  /** Breaks off the connections to one process. */
  cut(key: string, why: string): void {
    for (const connection of this.#byKey.get(key) ?? []) connection.breakOff(why);
  }
}
