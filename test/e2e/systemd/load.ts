import { get } from "node:http";
import { LoadLoop } from "../../support/load/load-loop.ts";
import type { Container } from "./container.ts";

const PAUSE_MS = 50;
const TIMEOUT_MS = 20_000;

/** Sends requests to the gateways. Each request opens a new connection, so a closed port always causes a failure. */
export class GatewayLoad {
  readonly #loops: LoadLoop[] = [];
  readonly #visitors = new Map<Container, LoadLoop>();
  readonly #note: (line: string) => void;

  constructor(note: (line: string) => void) {
    this.#note = note;
  }

  get requests(): number {
    return this.#loops.reduce((sum, { endedCount }) => sum + endedCount, 0);
  }

  get failed(): number {
    return this.#loops.flatMap(({ failures }) => failures).length;
  }

  start(gateway: Container): void {
    const { name, ip } = gateway;
    let previous = "";
    const loop = new LoadLoop({ pauseMs: PAUSE_MS }, async () => {
      const outcome = await request(ip).catch(String);
      const isNew = outcome !== previous;
      previous = outcome;
      if (outcome === "200 orders\n") return;
      if (isNew) this.#note(`a request to ${name} failed: ${outcome.trim()}`);
      throw new Error(outcome);
    });
    this.#loops.push(loop);
    this.#visitors.set(gateway, loop);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.stop()));
  }

  /** Pauses the load on `machines` during `outage`, as a load balancer would. */
  async without(machines: readonly Container[], outage: () => Promise<void>): Promise<void> {
    const gateways = machines.filter((one) => this.#visitors.has(one));
    for (const gateway of gateways) await this.#visitors.get(gateway)?.stop();
    await outage();
    for (const gateway of gateways) this.start(gateway);
  }
}

function request(host: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ host, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) =>
      resolve(response.toArray().then((chunks) => `${response.statusCode} ${chunks.join("")}`)),
    ).on("error", reject);
  });
}
