/** The HTTP servers behind the registrations, and the load that is sent to them. */

import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import type { Stage } from "../harness/stage.ts";
import type { TestInstanceInfo } from "./programs.ts";

/** The response delay. It exceeds the request interval, so stopping a server without a drain always fails a request. */
const RESPONSE_MS = 300;
const REQUEST_INTERVAL_MS = 150;

export class TestBackend implements TestInstanceInfo {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
  readonly port: number;
  requestCount = 0;
  readonly #server: Server;
  #hold: ((response: ServerResponse) => void) | undefined;

  private constructor({ namespace, service, id, port }: TestInstanceInfo) {
    this.namespace = namespace;
    this.service = service;
    this.id = id;
    this.port = port;
    this.#server = createServer((_, response) => {
      this.requestCount++;
      response.setHeader("connection", "close");
      if (this.#hold === undefined) setTimeout(() => response.end(), RESPONSE_MS);
      else this.#hold(response);
      this.#hold = undefined;
    });
  }

  static async start(stage: Stage, name: Omit<TestInstanceInfo, "port">): Promise<TestBackend> {
    const backend = new TestBackend({ ...name, port: await freePort() });
    await once(backend.#server.listen(backend.port, "127.0.0.1"), "listening");
    stage.onClose(() => void backend.kill());
    return backend;
  }

  async getsRequests(): Promise<void> {
    const before = this.requestCount;
    await waitUntil(`${this.id} gets requests`, () => this.requestCount > before);
  }

  /** Keeps the next request open. @returns a function that completes it */
  async holdRequest(): Promise<() => void> {
    let held: ServerResponse | undefined;
    this.#hold = (response) => {
      held = response;
    };
    const response = await waitUntil(`${this.id} gets a request`, () => held);
    return () => void response.end();
  }

  /** Aborts the open requests, as a process exit would. */
  kill(): void {
    this.#server.close().closeAllConnections();
  }
}

/** Sends POST requests, which proxies must not retry, to one service. */
export class PostLoad extends LoadLoop<void> {
  constructor(stage: Stage, proxyPort: number, { namespace, service }: TestInstanceInfo) {
    const asked = { method: "POST", body: "x", headers: { host: `${service}.${namespace}.weir` } };
    super({ everyMs: REQUEST_INTERVAL_MS }, async () => {
      const { status, body } = await sendRequestTo({ port: proxyPort }, asked);
      if (status !== 200) throw new Error(`${status} ${body}`);
    });
    stage.onClose(() => void this.stop());
  }

  /** Waits until 20 consecutive requests reach none of the given backends. */
  async leaves(...backends: readonly TestBackend[]): Promise<void> {
    const ids = backends.map(({ id }) => id).join(", ");
    await waitUntil(
      `requests leave ${ids}`,
      async () => (await this.reached(20, backends)).length === 0,
    );
  }

  /** Waits for `count` more requests, and returns the ids of the backends that received any of them. */
  async reached(count: number, backends: readonly TestBackend[]): Promise<string[]> {
    const [until, before] = [this.sentCount + count, backends.map((one) => one.requestCount)];
    await waitUntil("the requests are sent", () => this.sentCount >= until);
    return backends.filter((one, i) => one.requestCount !== before[i]).map(({ id }) => id);
  }

  /** Stops the load. @throws Error if a request has failed */
  async end(): Promise<void> {
    void this.stop();
    await waitUntil("the last requests end", () => this.inFlight === 0);
    await this.finish();
  }
}
