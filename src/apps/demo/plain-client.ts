import { get, Agent as HttpAgent, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

/** Calls services by name through an agent, like any HTTP client that honours `http_proxy`. */
export class PlainClient {
  readonly #agent = new HttpAgent({ keepAlive: true });
  readonly #proxy: URL;

  /** @param proxy URL of an agent, for example `http://127.0.0.1:15001`. */
  constructor(proxy: string) {
    this.#proxy = new URL(proxy);
  }

  /** Sends a GET request to a service. @returns the response body. Rejects unless the status is 200. */
  async ask(service: string): Promise<string> {
    const { hostname, port } = this.#proxy;
    const host = `${service}.weir`;
    const request = get({
      hostname,
      port,
      agent: this.#agent,
      path: `http://${host}/`,
      headers: { host },
    });
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request.on("response", resolve).on("error", reject),
    );
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(body);
    return body;
  }

  close(): void {
    this.#agent.destroy();
  }
}
