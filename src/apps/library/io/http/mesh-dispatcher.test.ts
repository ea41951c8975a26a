import type { Dispatcher } from "undici";
import { expect, test } from "vitest";
import type { ExchangeHandler } from "../../../../proxy/exchange.ts";
import { headerValue } from "./dispatch-headers.ts";
import { MeshDispatcher } from "./mesh-dispatcher.ts";
import type { UpstreamPools } from "./upstream-pools.ts";

/** A handler like that of `fetch` in undici 6 and 7. */
const LEGACY_HANDLER = { onConnect() {}, onError() {} } as Dispatcher.DispatchHandler;

test.each([
  ["http://orders.weir", "3, 3", "3"],
  ["http://outside.example", "3, 3", "3"],
  ["http://orders.weir", "3, 4", "3, 4"],
])(
  "an older undici's request to %s with the length `%s` is sent with `%s`",
  (origin, given, sent) => {
    const lengths: string[] = [];
    const dispatcher = new MeshDispatcher({
      pools: {} as UpstreamPools,
      identity: "",
      handler: {
        handle: (exchange) => void lengths.push(exchange.header("content-length")),
      } as ExchangeHandler,
      elsewhere: {
        dispatch: ({ headers }) => lengths.push(headerValue(headers, "content-length")) > 0,
      },
    });
    const headers = { "Content-Length": given };
    dispatcher.dispatch(
      { origin, path: "/", method: "POST", headers, body: "abc" },
      LEGACY_HANDLER,
    );
    expect(lengths).toEqual([sent]);
  },
);
