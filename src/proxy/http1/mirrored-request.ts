import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { AttemptLimits, AttemptListener, RequestCopy, RoutedPath } from "../exchange.ts";
import { LazyTimer } from "../relay/lazy-timer.ts";
import type { Http1ExchangeClient } from "./exchange-client.ts";

interface DrivenExchange extends RequestCopy {
  take(bytes: Buffer, from: number): number;
  timePassed(): void;
}

/** A mirrored copy of a complete request. It acts as a client that discards the response. */
export class MirroredRequest implements RequestCopy, Http1ExchangeClient {
  readonly address: string;
  readonly scheme: Http1ExchangeClient["scheme"];
  readonly isGone = false;
  readonly isBlocked = false;
  readonly timer = new LazyTimer(() => this.#exchange.timePassed());
  idleTimeoutMs = 0;
  readonly #exchange: DrivenExchange;

  /** @param origin the client of the original request @param body the request body, including its HTTP/1.1 framing */
  constructor(
    origin: Pick<Http1ExchangeClient, "address" | "scheme">,
    open: (client: Http1ExchangeClient) => DrivenExchange,
    body: Buffer,
  ) {
    this.address = origin.address;
    this.scheme = origin.scheme;
    this.#exchange = open(this);
    this.#exchange.take(body, 0);
  }

  attempt(
    target: AttemptTarget,
    limits: AttemptLimits,
    route: RoutedPath,
    timeoutMs: number,
    listener: AttemptListener,
  ): void {
    this.#exchange.attempt(target, limits, route, timeoutMs, {
      ...listener,
      attemptEnded: (end, status, detail) => {
        this.timer.end();
        listener.attemptEnded(end, status, detail);
      },
    });
  }

  connectionLines(): string {
    return "\r\n";
  }

  write(): void {}

  refuse(): void {}

  answered(): void {}

  readOn(): void {}

  resume(): void {}

  end(): void {}

  close(): void {}

  cut(): void {}
}
