import { compileHeaderChanges, type MessageChanges } from "../../routing/core/message-changes.ts";
import type { Exchange } from "../exchange.ts";
import type { TrustedProxies } from "./client-address.ts";

/**
 * Restores X-Forwarded-For as the application's own proxy sent it. An application that trusts one hop would otherwise
 * take an agent's address, which is often loopback, for that of every client.
 * @param proxies the addresses that a calling agent appends
 */
export function restoreForwardedFor(
  exchange: Exchange,
  proxies: TrustedProxies,
): MessageChanges | undefined {
  const received = exchange.header("x-forwarded-for");
  if (received === "") return undefined;
  const hops = received.split(",");
  const last = (): string => (hops.length > 1 && hops.at(-1)?.trim()) || "none";
  // With HTTP/2, the header already includes the peer of this listener.
  if (last() === exchange.clientAddress) hops.pop();
  if (proxies.trusts(last())) hops.pop();
  const set = { "x-forwarded-for": hops.join() };
  return { host: undefined, request: compileHeaderChanges({ set }), response: undefined };
}
