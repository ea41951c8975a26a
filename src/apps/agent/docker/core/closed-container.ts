import type { ClosedContainer } from "../../closed-ports/core/port-rules.ts";
import { addressesOf, type Container } from "./container.ts";

/** Returns what must be closed so that only the host reaches a container's ports. */
export function closedContainer(
  container: Container,
  ports: readonly number[],
  closesAll: boolean,
): ClosedContainer {
  const { ipv6Addresses, macAddresses, hostPorts } = container;
  return {
    addresses: [...addressesOf(container), ...ipv6Addresses],
    macAddresses,
    ports,
    closesAll,
    published: hostPorts.filter(({ target }) => closesAll || ports.includes(target)),
  };
}

/** Whether all of the container's traffic passes the host's rules. That of macvlan and overlay networks does not. */
export function isBehindHost({ otherNetworks }: Container): boolean {
  return otherNetworks.every(({ isOnHost }) => isOnHost);
}
