/** What became of one session of a client: a few requests on one connection or several. */
export interface Session {
  readonly requests: number;
  readonly failed: number;
  /** Why, when some failed. */
  readonly error: string;
}

/** Clients that each begin a session as soon as their last one ended. */
export class Sessions {
  requests = 0;
  failed = 0;
  readonly errors: string[] = [];
  #isStopping = false;
  readonly #clients: Promise<void>[];

  constructor(clients: readonly (() => Promise<Session>)[]) {
    this.#clients = clients.map((client) => this.#repeat(client));
  }

  /** Resolves when the sessions under way have ended: none is broken off. */
  async finish(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#clients);
  }

  async #repeat(client: () => Promise<Session>): Promise<void> {
    while (!this.#isStopping) {
      const { requests, failed, error } = await client();
      this.requests += requests;
      this.failed += failed;
      if (failed > 0) this.errors.push(error);
    }
  }
}
