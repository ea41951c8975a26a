import type { HashOn } from "../../core/balancing/balancing.ts";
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

/** @param field `header:NAME` or `cookie:NAME`. @returns its value; `""` when the request has none. */
export function fieldOf(exchange: Pick<Exchange, "header">, field: string): string {
  const name = field.slice(field.indexOf(":") + 1);
  if (field.startsWith("header:")) return exchange.header(name.toLowerCase());
  return field.startsWith("cookie:") ? cookieValue(exchange.header("cookie"), name) : "";
}

function cookieValue(header: string, name: string): string {
  // Several Cookie headers are joined by commas.
  for (const pair of header.split(/[;,]/)) {
    const equals = pair.indexOf("=");
    if (equals > 0 && pair.slice(0, equals).trim() === name) return pair.slice(equals + 1).trim();
  }
  return "";
}
