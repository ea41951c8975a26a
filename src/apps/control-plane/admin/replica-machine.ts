import type { ReplicaMachine } from "../../../discovery/core/reader-places.ts";
import { readOrEmpty } from "../../../shared/files/text-file.ts";
import { interfaceAddresses } from "../../../shared/network/interface-addresses.ts";
import { systemNetwork } from "../../../shared/network/local-network.ts";
import { isContainerMain } from "../../../shared/process/container-main.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

/** Listing the interfaces costs more than a DNS query, so the list is kept for this long. */
const ADDRESSES_KEPT_MS = 5_000;

export function systemReplicaMachine(clock: Clock): ReplicaMachine {
  let [addresses, readAtMs] = [new Set<string>(), Number.NEGATIVE_INFINITY];
  return {
    machine: systemNetwork.machine,
    has(ip) {
      if (clock.nowMs() - readAtMs >= ADDRESSES_KEPT_MS) {
        addresses = new Set(interfaceAddresses().map(({ address }) => address));
        readAtMs = clock.nowMs();
      }
      return addresses.has(ip);
    },
    containerHost: isContainerMain() ? defaultGateway() : undefined,
  };
}

/** Source: proc_net(5). The file has addresses in hexadecimal, with the lowest byte first. */
function defaultGateway(): string | undefined {
  const [, hex] = /^\S+\t0{8}\t(\w{8})\t/m.exec(readOrEmpty("/proc/net/route")) ?? [];
  return hex && Buffer.from(hex, "hex").reverse().join(".");
}
