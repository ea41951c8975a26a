import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { LocalNetwork } from "../ports/local-network.ts";
import { systemNameResolver } from "./host-lookup.ts";

/** Asks the operating system. */
export const systemNetwork: LocalNetwork = {
  has: (ip) =>
    Object.values(networkInterfaces())
      .flat()
      .some((entry) => entry?.address === ip),

  async sourceFor(destination) {
    const colon = destination.lastIndexOf(":");
    const host = destination.slice(0, colon).replace(/^\[|\]$/g, "");
    let failure: unknown;
    for (const ip of await systemNameResolver.addresses(host)) {
      try {
        return await sourceOf(ip, Number(destination.slice(colon + 1)));
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  },
};

/** Connecting a UDP socket only looks up the route, so this works while the destination is down. */
async function sourceOf(ip: string, port: number): Promise<string> {
  const socket = createSocket(isIPv6(ip) ? "udp6" : "udp4");
  try {
    socket.connect(port, ip);
    await once(socket, "connect");
    return socket.address().address;
  } finally {
    socket.close();
  }
}
