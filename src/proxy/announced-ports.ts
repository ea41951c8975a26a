import type { LocalInstance } from "../client/local-instance.ts";
import { rankedBehindListed } from "../routing/core/found-ports.ts";
import type { InboundInstance } from "./inbound-address.ts";

/**
 * Returns an instance as its callers see it.
 * @param bound the same instance with the ports of its inbound listeners
 */
export function announced(
  local: InboundInstance,
  bound: LocalInstance["instance"],
): LocalInstance["instance"] {
  return local.gainsPorts ? { ...bound, ports: rankedBehindListed(bound.ports) } : bound;
}
