import type { LocalInstance } from "../client/local-instance.ts";
import { rankedBehindListed } from "../routing/core/found-ports.ts";
import { APP_PORTS_LABEL, CONTAINER_PORTS_LABEL } from "../shared/core/agent-labels.ts";
import type { InboundInstance } from "./inbound-address.ts";

/**
 * Returns an instance as its callers see it. A container's label selects and orders its ports, so that its default port
 * can change without a new registration, which would end its connections.
 * @param bound the same instance with the ports of its inbound listeners
 */
export function announced(
  { gainsPorts, instance }: InboundInstance,
  bound: LocalInstance["instance"],
): LocalInstance["instance"] {
  const numbers = bound.metadata.get(CONTAINER_PORTS_LABEL);
  if (!gainsPorts || numbers === undefined) return bound;
  const own = instance.ports.map(({ port }) => String(port));
  const ports = numbers.split(",").flatMap((number) => bound.ports[own.indexOf(number)] ?? []);
  const metadata = new Map(bound.metadata);
  if (metadata.has(APP_PORTS_LABEL)) metadata.set(APP_PORTS_LABEL, numbers);
  return { ...bound, metadata, ports: rankedBehindListed(ports) };
}
