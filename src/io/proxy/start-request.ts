import type { Exchange, ExchangeHandler } from "../../ports/exchange.ts";
import { REQUESTS } from "../listener/admission.ts";

/** A shorter wait is no reason to shed a request. A client that has only closed its sending side still expects a response. */
const BURST_MS = 250;

/** Passes a request to its handler when the process has time for it. The handler also rejects a shed request, so that statistics count it. */
export function startRequest(handler: ExchangeHandler, exchange: Exchange): void {
  if (REQUESTS.tryStart()) handler.handle(exchange);
  else enqueue(handler, exchange);
}

function enqueue(handler: ExchangeHandler, exchange: Exchange): void {
  REQUESTS.enqueue({
    start(waitedMs) {
      const { timeoutMs = Number.POSITIVE_INFINITY, seemsAbandoned = false } = exchange;
      const isFutile = waitedMs >= BURST_MS && (seemsAbandoned || waitedMs > timeoutMs / 2);
      if (isFutile) exchange.isShed = true;
      else if (waitedMs > timeoutMs / 10) exchange.isDelayed = true;
      handler.handle(exchange);
      return !isFutile;
    },
    reject() {
      exchange.isShed = true;
      handler.handle(exchange);
    },
  });
}
