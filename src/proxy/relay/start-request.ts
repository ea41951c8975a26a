import type { AdmissionQueue } from "../../shared/core/admission-queue.ts";
import type { Exchange, ExchangeHandler } from "../exchange.ts";

/** The minimum wait before a request may be shed, because a half-closed client may still expect a response. */
const BURST_MS = 100;

export function startRequest(
  queue: AdmissionQueue,
  handler: ExchangeHandler,
  exchange: Exchange,
): void {
  if (queue.tryStart()) handler.handle(exchange);
  else enqueue(queue, handler, exchange);
}

/**
 * Whether to reject a new stream because the queue is full, or too long for the stream's deadline. Queueing is no
 * backpressure for an HTTP/2 client, which keeps opening streams.
 */
export function isShedOnArrival(
  streams: AdmissionQueue,
  { timeoutMs }: { readonly timeoutMs: number },
): boolean {
  return !streams.hasRoomWithin(Math.max(BURST_MS, timeoutMs / 4));
}

export function shedStream(
  streams: AdmissionQueue,
  handler: ExchangeHandler,
  exchange: Exchange,
): void {
  streams.countRejection();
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
      if (waitedMs > timeoutMs / 10) exchange.isDelayed = true;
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
