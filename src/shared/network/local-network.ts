import { createHash } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, readlinkSync } from "node:fs";
import { isIPv6 } from "node:net";
import { splitHostPort } from "../core/host-port.ts";
import { isThisMachine } from "../core/loopback.ts";
import { systemNameResolver } from "./host-lookup.ts";
import { interfaceAddresses } from "./interface-addresses.ts";
import { listeningAddresses } from "./listening-addresses.ts";
import type { LocalNetwork } from "./local-network-types.ts";

export const systemNetwork: LocalNetwork = {
  machine: machineId(),
  has: hasAddress,
  firstAddress() {
    const outward = interfaceAddresses().filter(({ internal, scopeid }) => !internal && !scopeid);
    return (outward.find(({ family }) => family === "IPv4") ?? outward[0])?.address;
  },
  listeningAt: listeningAddresses,

  async routeTo(destination) {
    const { host, port } = splitHostPort(destination);
    let failure: unknown;
    for (const ip of await systemNameResolver.addresses(host)) {
      try {
        const source = await sourceOf(ip, port);
        return { source, isLocal: isThisMachine(source) || hasAddress(ip) };
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  },
};

function hasAddress(ip: string): boolean {
  return interfaceAddresses().some(({ address }) => address === ip);
}

/** Returns an id for this machine's loopback: boot id and network namespace. Host names can repeat and change. */
function machineId(): string {
  try {
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8");
    const hash = createHash("sha256").update(boot).update(readlinkSync("/proc/self/ns/net"));
    return hash.digest("hex").slice(0, 12);
  } catch {
    return "";
  }
}

/** Returns the local source address for a destination. A UDP connect sends nothing, so the destination may be down. */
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
