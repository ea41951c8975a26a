import type { AdmissionQueue } from "../../core/resilience/admission-queue.ts";
import type { Exchange, ExchangeHandler } from "../../ports/exchange.ts";
import { isOverloaded, REQUESTS, STREAMS } from "../listener/admission.ts";

/** A shorter wait is no reason to shed a request. A client that has only closed its sending side still expects a response. */
const BURST_MS = 100;

/** Passes an HTTP/1.1 request to its handler when the process has time for it. */
export function startRequest(handler: ExchangeHandler, exchange: Exchange): void {
  if (REQUESTS.tryStart()) handler.handle(exchange);
  else enqueue(REQUESTS, handler, exchange);
}

/** Does the same for HTTP/2. Waiting would not slow a client that multiplexes, so a call is shed on arrival if its deadline is too near. */
export function startStream(handler: ExchangeHandler, exchange: Exchange): void {
  if (STREAMS.tryStart()) return void handler.handle(exchange);
  const { timeoutMs = Number.POSITIVE_INFINITY } = exchange;
  const limitMs = Math.max(BURST_MS, timeoutMs / 4);
  if (STREAMS.backlogMs <= limitMs) return void enqueue(STREAMS, handler, exchange);
  STREAMS.countRejection();
  shed(handler, exchange);
}

function enqueue(queue: AdmissionQueue, handler: ExchangeHandler, exchange: Exchange): void {
  queue.enqueue({
    start(waitedMs) {
      const { timeoutMs = Number.POSITIVE_INFINITY, seemsAbandoned = false } = exchange;
      if (waitedMs >= BURST_MS && (seemsAbandoned || waitedMs > timeoutMs / 2)) {
        queue.countRejection();
        shed(handler, exchange);
        return false;
      }
      if (Number.isFinite(timeoutMs) && (waitedMs > timeoutMs / 10 || isOverloaded()))
        exchange.isDelayed = true;
      handler.handle(exchange);
      return true;
    },
    reject: () => shed(handler, exchange),
  });
}

/** The handler sends the rejection, so that statistics count it. */
function shed(handler: ExchangeHandler, exchange: Exchange): void {
  exchange.isShed = true;
  handler.handle(exchange);
}
