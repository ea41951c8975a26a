import type { Connection, Protocol } from "./protocols.ts";

/** A client gives up when it has no response after this time, which includes connecting. */
export const DEADLINE_MS = 3_000;

/** Sends requests to one port, and counts the timely, successful responses. */
export interface Clients {
  readonly successes: number;
  send(ended?: () => void): void;
  close(): void;
}

interface Workload {
  readonly protocol: Protocol;
  readonly reusesConnections: boolean;
}

interface Client extends Connection {
  ended?: ((isSuccess: boolean) => void) | undefined;
}

/** An unlimited pool of connections that each carry one request at a time. A request that finds no idle connection opens a new one. */
export class SerialClients implements Clients {
  successes = 0;
  readonly #workload: Workload;
  readonly #all = new Set<Client>();
  readonly #idle: Client[] = [];

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  send(ended?: () => void): void {
    const client = this.#take();
    const deadline = setTimeout(() => client.socket.destroy(), DEADLINE_MS);
    client.ended = (isSuccess) => {
      client.ended = undefined;
      clearTimeout(deadline);
      if (isSuccess) this.successes++;
      if (!this.#workload.reusesConnections) client.socket.destroy();
      if (!client.socket.destroyed) this.#idle.push(client);
      ended?.();
    };
    client.send();
  }

  close(): void {
    for (const { socket } of this.#all) socket.destroy();
  }

  #take(): Client {
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop())
      if (idle.socket.writable) return idle;
    const client: Client = this.#workload.protocol((isSuccess) => client.ended?.(isSuccess));
    this.#all.add(client);
    client.socket.on("error", () => undefined);
    client.socket.on("close", () => {
      this.#all.delete(client);
      client.ended?.(false);
    });
    return client;
  }
}
