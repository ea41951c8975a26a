import { get } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import type { Container } from "./container.ts";

const PAUSE_MS = 50;
const TIMEOUT_MS = 20_000;

/** Sends requests to the gateways. Each request opens a new connection, so a closed port always causes a failure. */
export class GatewayLoad {
  requests = 0;
  failed = 0;
  readonly #visitors = new Map<Container, () => Promise<void>>();
  readonly #note: (line: string) => void;

  constructor(note: (line: string) => void) {
    this.#note = note;
  }

  start(gateway: Container): void {
    const stopping = new AbortController();
    const visiting = this.#visit(gateway, stopping.signal);
    this.#visitors.set(gateway, () => {
      stopping.abort();
      return visiting;
    });
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.#visitors.values(), (stop) => stop()));
  }

  /** Pauses the load on `machines` during `outage`, as a load balancer would. */
  async without(machines: readonly Container[], outage: () => Promise<void>): Promise<void> {
    const gateways = machines.filter((one) => this.#visitors.has(one));
    for (const gateway of gateways) await this.#visitors.get(gateway)?.();
    await outage();
    for (const gateway of gateways) this.start(gateway);
  }

  async #visit({ name, ip }: Container, signal: AbortSignal): Promise<void> {
    for (let previous = ""; !signal.aborted; await delay(PAUSE_MS)) {
      const outcome = await request(ip).catch(String);
      this.requests++;
      if (outcome !== "200 orders\n") {
        this.failed++;
        if (outcome !== previous) this.#note(`a request to ${name} failed: ${outcome.trim()}`);
      }
      previous = outcome;
    }
  }
}

function request(host: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ host, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) =>
      resolve(response.toArray().then((chunks) => `${response.statusCode} ${chunks.join("")}`)),
    ).on("error", reject);
  });
}
