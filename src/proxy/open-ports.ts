import { LOOPBACK } from "../client/own-address.ts";
import { joinHostPort } from "../shared/core/host-port.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import type { LocalNetwork } from "../shared/network/local-network-types.ts";
import type { InboundInstance } from "./inbound-address.ts";

/**
 * Finds the addresses at which other machines can bypass an application's inbound listener, unless a firewall stops
 * them.
 * @returns `ID at HOST:PORT` for each address
 */
export async function findExposedPorts(
  { instance, programHost = LOOPBACK, isPortClosed }: InboundInstance,
  network: LocalNetwork,
): Promise<string[]> {
  const open = new Set<string>();
  for (const { port } of isPortClosed ? [] : instance.ports) {
    const listening = (await network.listeningAt?.(port)) ?? [];
    const isHere = isThisMachine(programHost) || network.has(programHost);
    for (const host of isHere ? listening : [programHost]) {
      if (!isThisMachine(host)) open.add(`${instance.id} at ${joinHostPort(host, port)}`);
    }
  }
  return [...open];
}
