import { type HeaderList, headerLines } from "../../routing/core/message-changes.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import type { Exchange } from "../exchange.ts";
import type { FilterCallResult, FilterHttpRequest } from "../filters/filter-dependencies.ts";
import type { Http1ExchangeClient } from "../http1/exchange-client.ts";
import { Http1Exchange } from "../http1/http1-exchange.ts";
import type { Refusal } from "../http1-parser/refusal.ts";
import { RequestHead } from "../http1-parser/request-head.ts";
import { headerBlockFields } from "../http2/block-fields.ts";
import {
  Http1ResponseTranslator,
  type TranslatedResponseSink,
} from "../translation/http1-response-translator.ts";
import type { EndpointPools } from "./endpoint-pools.ts";
import { LazyTimer } from "./lazy-timer.ts";

const NOTHING = Buffer.alloc(0);

/** Fields that describe the response's framing, and are omitted from the result's headers. */
const FRAMING: ReadonlySet<string> = new Set([":status", "content-length", "trailer"]);

/** Creates the exchange for a request that a filter sends. See `FilterDependencies.exchangeFor`. */
export function createInternalExchange(
  pools: EndpointPools,
  call: FilterHttpRequest,
  done: (result: FilterCallResult) => void,
): Exchange | undefined {
  const { host, path, headers } = call;
  const head = RequestHead.read(
    `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n${headerLines(headers)}\r\n`,
  );
  if (head instanceof RequestHead) return new OwnClient(pools, head, call, done).exchange;
  done(head.message);
  return undefined;
}

class OwnExchange extends Http1Exchange {
  readonly isOwn = true;
  timeoutMs = 0;
}

/** Stands in for the client connection when the proxy sends its own request, and collects the response. */
class OwnClient implements Http1ExchangeClient, TranslatedResponseSink {
  readonly exchange: OwnExchange;
  readonly address = "";
  readonly scheme = "http";
  readonly isBlocked = false;
  readonly timer = new LazyTimer(() => this.exchange.timePassed());
  idleTimeoutMs = 0;
  isGone = false;
  readonly #reader = new Http1ResponseTranslator(
    { isHead: false, isOld: false, asksForReport: false },
    this,
  );
  readonly #cancelDeadline: () => void;
  readonly #maxBodyBytes: number;
  readonly #done: (result: FilterCallResult) => void;
  readonly #parts: Buffer[] = [];
  #bodyBytes = 0;
  #status = 0;
  #headers: HeaderList = [];

  constructor(
    pools: EndpointPools,
    head: RequestHead,
    call: FilterHttpRequest,
    done: (result: FilterCallResult) => void,
  ) {
    const { host, path, timeoutMs, maxBodyBytes } = call;
    this.exchange = new OwnExchange(pools, this, head, { host, path });
    this.exchange.timeoutMs = timeoutMs;
    this.#maxBodyBytes = maxBodyBytes;
    this.#done = done;
    this.#cancelDeadline = startPeerTimeout(systemClock, timeoutMs, () =>
      this.#leave(`no response within ${timeoutMs} ms`),
    );
  }

  write(text: string, part: Buffer = NOTHING, from = 0): void {
    if (!this.isGone)
      this.#reader.read(Buffer.concat([Buffer.from(text, "latin1"), part.subarray(from)]));
  }

  headers(block: Buffer): void {
    if (this.#status >= 200) return;
    const fields = [...headerBlockFields(block)];
    this.#status = Number(fields[0]?.[1]);
    this.#headers = fields.filter(([name]) => !FRAMING.has(name));
  }

  data(bytes: Buffer, from: number, to: number): void {
    this.#bodyBytes += to - from;
    this.#parts.push(bytes.subarray(from, to));
    if (this.#bodyBytes > this.#maxBodyBytes)
      this.#leave(`the response has more than ${this.#maxBodyBytes} bytes`);
  }

  answered(): void {
    if (!this.#reader.isDone) this.cut();
    else
      this.#end({ status: this.#status, headers: this.#headers, body: Buffer.concat(this.#parts) });
  }

  refuse({ message }: Refusal): void {
    this.#end(message);
  }

  close(): void {
    this.cut();
  }

  cut(): void {
    this.#end("the response broke off");
  }

  connectionLines(): string {
    return "\r\n";
  }

  readOn(): void {}

  resume(): void {}

  end(): void {}

  /** Fails the call. The exchange is notified in a microtask, because the relay may be in the middle of a read. */
  #leave(why: string): void {
    this.#end(why);
    queueMicrotask(() => this.exchange.clientClosed());
  }

  #end(result: FilterCallResult): void {
    if (this.isGone) return;
    this.isGone = true;
    this.#cancelDeadline();
    this.timer.end();
    this.#done(result);
  }
}
