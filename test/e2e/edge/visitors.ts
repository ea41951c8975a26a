import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, get } from "node:https";
import { text } from "node:stream/consumers";

const PER_SECOND = 100;
const PATIENCE_MS = 20_000;

/** The client's source address, which services must see even through the load balancer. */
const VISITOR = "127.0.0.3";

/** Sends HTTPS requests at a steady rate and verifies the certificate. Every second request uses a new connection. */
export class HttpsLoadGenerator {
  readonly hosts: string[];
  readonly failures: string[] = [];
  requestCount = 0;
  readonly #open = new Set<Promise<void>>();
  readonly #pool = new Agent({ keepAlive: true, scheduling: "fifo" });
  readonly #timer: NodeJS.Timeout;

  constructor(port: number, ca: string, hosts: readonly string[]) {
    this.hosts = [...hosts];
    this.#timer = setInterval(() => {
      const turn = this.requestCount++;
      const host = this.hosts[(turn >> 1) % this.hosts.length] ?? "";
      const done = this.#visit({ port, ca, host, agent: turn % 2 === 0 && this.#pool })
        .catch((error: unknown) => void this.failures.push(`${host}: ${String(error)}`))
        .finally(() => this.#open.delete(done));
      this.#open.add(done);
    }, 1_000 / PER_SECOND);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
    this.#pool.destroy();
  }

  async #visit({ host, ...to }: { port: number; ca: string; host: string; agent: Agent | false }) {
    const request = get({
      ...to,
      host: "127.0.0.1",
      localAddress: VISITOR,
      servername: host,
      headers: { host },
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const body = await text(response);
    if (response.statusCode !== 200 || !body.startsWith(`${VISITOR},`))
      throw new Error(`${response.statusCode} ${body}`);
  }
}
