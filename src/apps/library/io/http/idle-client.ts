import type { Socket } from "node:net";
import type { buildConnector, Client, Dispatcher } from "undici";
import type { IdleLimit } from "../../../../proxy/core/idle-limit.ts";
import { IDEMPOTENT_METHODS } from "../../../../proxy/request/failures.ts";
import { UndiciClient } from "./undici-parts.ts";

/** One HTTP/1.1 connection of a pool. It reconnects before a request that a closing connection would lose. */
export class IdleAwareClient extends UndiciClient {
  readonly #limit: IdleLimit;
  #socket: Socket | undefined;
  #idleSinceMs = 0;
  #isIdle = false;
  #watch: NodeJS.Timeout | undefined;

  /** @param options the options of the pool, whose `connect` is a function */
  constructor(origin: URL, options: Client.Options, limit: IdleLimit) {
    const connect = options.connect as buildConnector.connector;
    super(origin, {
      ...options,
      connect: (where, callback) =>
        connect(where, (...result) => {
          this.#socket = result[1] ?? undefined;
          this.#idleSinceMs = performance.now();
          callback(...result);
        }),
    });
    this.#limit = limit;
    this.on("drain", () => this.#becameIdle());
    this.on("disconnect", () => {
      if (this.#isIdle) limit.closedAfter(performance.now() - this.#idleSinceMs);
      this.#endIdleTime();
    });
  }

  /** The pool calls this method only while the connection carries no request. */
  override dispatch(
    options: Dispatcher.DispatchOptions,
    handler: Dispatcher.DispatchHandler,
  ): boolean {
    this.#endIdleTime();
    const isWrite = !IDEMPOTENT_METHODS.has(options.method);
    if (isWrite && !this.#limit.allows(performance.now() - this.#idleSinceMs))
      this.#socket?.destroy();
    return super.dispatch(options, handler);
  }

  #endIdleTime(): void {
    this.#isIdle = false;
    clearInterval(this.#watch);
  }

  #becameIdle(): void {
    this.#idleSinceMs = performance.now();
    this.#endIdleTime();
    this.#isIdle = this.#socket?.destroyed === false;
    if (!this.#limit.learns || !this.#isIdle) return;
    let seconds = 0;
    this.#watch = setInterval(() => this.#limit.survived(seconds++), 1_000).unref();
  }
}
