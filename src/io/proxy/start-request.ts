import type { Exchange, ExchangeHandler } from "../../ports/exchange.ts";
import { REQUESTS } from "../listener/admission.ts";

/** Passes a request to its handler when the process has time for it. The handler also rejects a shed request, so that statistics count it. */
export function startRequest(handler: ExchangeHandler, exchange: Exchange): void {
  if (REQUESTS.tryStart()) handler.handle(exchange);
  else enqueue(handler, exchange);
}

function enqueue(handler: ExchangeHandler, exchange: Exchange): void {
  REQUESTS.enqueue({
    start() {
      handler.handle(exchange);
      return true;
    },
    reject() {
      exchange.isShed = true;
      handler.handle(exchange);
    },
  });
}
