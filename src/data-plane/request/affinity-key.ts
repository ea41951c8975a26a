import type { HashOn } from "../../core/balancing/balancing.ts";
import { fieldOf } from "../../core/routing/request-match.ts";
import { withoutQuery } from "../../core/routing/request-target.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { TrustedProxies } from "./client-address.ts";

/** @returns the value to hash. A request without the header or cookie falls back to the client's address. */
export function affinityKey(
  exchange: Exchange,
  hashOn: HashOn | undefined = "ip",
  trusted: TrustedProxies,
): string {
  const key = hashOn === "path" ? withoutQuery(exchange.path) : fieldOf(exchange, hashOn);
  if (key !== "") return key;
  return trusted.clientOf(exchange.clientAddress, exchange.header("x-forwarded-for"));
}
