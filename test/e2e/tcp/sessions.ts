/** The result of one client session: a few requests on one or several connections. */
export interface SessionResult {
  readonly requests: number;
  readonly failed: number;
  /** The error message, if any request failed. */
  readonly error: string;
}

/** Runs client sessions back to back, and totals their results. */
export class SessionLoad {
  requests = 0;
  failed = 0;
  readonly errors: string[] = [];
  #isStopping = false;
  readonly #clients: Promise<void>[];

  constructor(clients: readonly (() => Promise<SessionResult>)[]) {
    this.#clients = clients.map((client) => this.#repeat(client));
  }

  /** Stops starting sessions, and waits for the running ones to finish. */
  async finish(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#clients);
  }

  async #repeat(client: () => Promise<SessionResult>): Promise<void> {
    while (!this.#isStopping) {
      const { requests, failed, error } = await client();
      this.requests += requests;
      this.failed += failed;
      if (failed > 0) this.errors.push(error);
    }
  }
}
