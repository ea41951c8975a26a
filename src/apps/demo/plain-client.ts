import { get, Agent as HttpAgent } from "node:http";

/** Calls services by name through an agent, like any HTTP client that honours `http_proxy`. */
export class PlainClient {
  readonly #agent = new HttpAgent({ keepAlive: true });
  readonly #proxy: URL;

  /** @param proxy URL of an agent, for example `http://127.0.0.1:15001`. */
  constructor(proxy: string) {
    this.#proxy = new URL(proxy);
  }

  /** Sends a GET request to a service. @returns the response body. Rejects unless the status is 200. */
  ask(service: string): Promise<string> {
    const { hostname, port } = this.#proxy;
    const host = `${service}.weir`;
    return new Promise((resolve, reject) => {
      const options = {
        hostname,
        port,
        agent: this.#agent,
        path: `http://${host}/`,
        headers: { host },
      };
      const request = get(options, (response) => {
        let text = "";
        response.setEncoding("utf8").on("error", reject);
        response.on("data", (piece: string) => {
          text += piece;
        });
        response.on("end", () => {
          if (response.statusCode === 200) resolve(text);
          else reject(new Error(text));
        });
      });
      request.on("error", reject);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}
