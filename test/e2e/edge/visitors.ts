import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, get } from "node:https";
import { text } from "node:stream/consumers";
import { LoadLoop } from "../../support/load/load-loop.ts";

const PER_SECOND = 100;
const PATIENCE_MS = 20_000;

/** The client's source address, which services must see even through the load balancer. */
const VISITOR = "127.0.0.3";

/** Sends HTTPS requests at a steady rate and verifies the certificate. Every second request uses a new connection. */
export class HttpsLoadGenerator extends LoadLoop<void> {
  readonly hosts: string[];
  readonly #pool = new Agent({ keepAlive: true, scheduling: "fifo" });

  constructor(port: number, ca: string, hosts: readonly string[]) {
    super({ everyMs: 1_000 / PER_SECOND }, (turn) => {
      const host = this.hosts[(turn >> 1) % this.hosts.length] ?? "";
      return this.#visit({ port, ca, host, agent: turn % 2 === 0 && this.#pool }).catch(
        (cause: unknown) => Promise.reject(new Error(host, { cause })),
      );
    });
    this.hosts = [...hosts];
  }

  override async stop(): Promise<void> {
    await super.stop();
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
