import { connect, type LookupFunction, type Socket, type TcpSocketConnectOpts } from "node:net";
import { addToCount } from "../core/event-counter.ts";
import { joinHostPort, splitHostPort } from "../core/host-port.ts";
import type { Address } from "../core/instance.ts";
import { lookupHost } from "../network/host-lookup.ts";

type DialOptions = { readonly noDelay: true } & (
  | { readonly path: string }
  | { readonly host: string; readonly port: number; readonly lookup: LookupFunction }
);

/** Addresses that this process must not dial, each with its number of listeners, which overlap during a reload. */
const OWN_PORTS = new Map<string, number>();

/** Returns options for `net.connect`. They use the shared resolver, so that slow DNS cannot block all of Node's threads. */
export function dialOptions({ kind, value }: Address, port: number): DialOptions {
  if (kind === "unix") return { path: value, noDelay: true };
  if (OWN_PORTS.size === 0) return { host: value, port, lookup: lookupHost, noDelay: true };
  // Node skips `lookup` for IP addresses. A dummy host name forces the lookup, which rejects the agent's own port.
  const host = OWN_PORTS.has(joinHostPort(value, port)) ? "loop.invalid" : value;
  return { host, port, lookup: lookupOther(value, port), noDelay: true };
}

/** Node gives up on each of a host's addresses but the last after 250 ms, which is too soon for a distant server. */
export function timePerAddress(timeoutMs: number): { autoSelectFamilyAttemptTimeout: number } {
  return {
    autoSelectFamilyAttemptTimeout: Math.round(Math.min(1_000, Math.max(250, timeoutMs / 4))),
  };
}

/** Longer than any connect timeout, so that only an error leads to the next address. */
const NO_ATTEMPT_TIMEOUT_MS = 86_400_000;

/** Returns options for `net.connect` that try IPv4 addresses in turn, or none if there is only one address. */
export function dialInTurn(
  first: string,
  others: readonly string[] = [],
): Partial<TcpSocketConnectOpts> | undefined {
  if (others.length === 0) return undefined;
  const found = [first, ...others].map((address) => ({ address, family: 4 }));
  return {
    // Node takes several addresses only from the lookup of a host name.
    host: "addresses.invalid",
    lookup: (_name, _options, callback) => process.nextTick(callback, null, found),
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: NO_ATTEMPT_TIMEOUT_MS,
  };
}

/** Prevents this process from dialling one of its own forwarding ports, which would loop. */
export function blockSelfDial(address: string): void {
  addToCount(OWN_PORTS, address, 1);
}

export function unblockSelfDial(address: string): void {
  addToCount(OWN_PORTS, address, -1);
}

/** Returns a DNS lookup that rejects the agent's own ports, to which the application's hosts file may point. */
function lookupOther(host: string, port: number): LookupFunction {
  return (_name, options, callback) =>
    lookupHost(host, options, (error, found, family) => {
      const ips = typeof found === "string" ? [found] : (found ?? []).map(({ address }) => address);
      if (!ips.some((ip) => OWN_PORTS.has(joinHostPort(ip, port))))
        return callback(error, found, family);
      const message = `${joinHostPort(host, port)} is a port of this agent itself; register the instance with its own IP address and port, or end the name in an ExternalService with a dot`;
      callback(new Error(message), "");
    });
}

/** @param address `host:port`, or the path of a Unix socket */
export function dial(address: string): Socket {
  if (address.includes("/")) return connect(dialOptions({ kind: "unix", value: address }, 0));
  const { host, port } = splitHostPort(address);
  return connect(dialOptions({ kind: "hostname", value: host }, port));
}
