/**
 * Chooses the address from which an inbound listener connects to its application. Servers trust loopback as themselves:
 * PostgreSQL and MariaDB the addresses 127.0.0.1 and ::1, and others all of 127.0.0.0/8. Like Linkerd, Weir therefore
 * uses the machine's own address, from which Linux also reaches a server that listens only on loopback.
 */
import { isIP } from "node:net";
import { hostOf } from "../shared/core/host-port.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import { interfaceAddresses } from "../shared/network/interface-addresses.ts";

/** For a machine without an IPv4 address. Few servers trust this address, which Istio uses too. */
const OTHER_LOOPBACK = "127.0.0.6";

/** Matches the wildcards, and link-local addresses, which are valid only together with their interface. */
const UNUSABLE = /^(?:[0.:]+$|fe80:)/i;

/** How long a list of this machine's addresses is used. Listing takes milliseconds on a host with many containers. */
export const ADDRESSES_VALID_MS = 1_000;

let listed: { readonly atMs: number; readonly addresses: readonly string[] } | undefined;

function ownAddresses(): readonly string[] {
  const nowMs = performance.now();
  if (listed === undefined || nowMs - listed.atMs >= ADDRESSES_VALID_MS)
    listed = { atMs: nowMs, addresses: interfaceAddresses().map(({ address }) => address) };
  return listed.addresses;
}

/**
 * @param host the IP address of the application
 * @param inbound the listener's `host:port`, whose address is preferred, because operators know the machine by it
 * @returns `undefined` if the system chooses, which for a host on loopback means that callers look local
 */
export function defaultSourceAddress(
  host: string,
  inbound: string | undefined,
  listAddresses: () => readonly string[] = ownAddresses,
): string | undefined {
  const family = isIP(host);
  if (family === 0 || !isThisMachine(host) || process.platform !== "linux") return undefined;
  const fits = (one: string): boolean =>
    isIP(one) === family && !isThisMachine(one) && !UNUSABLE.test(one);
  const listening = hostOf(inbound ?? "");
  if (fits(listening)) return listening;
  return listAddresses().find(fits) ?? (family === 4 ? OTHER_LOOPBACK : undefined);
}
