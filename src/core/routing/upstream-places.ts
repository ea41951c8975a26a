import { joinHostPort } from "../model/host-port.ts";
import { loopbackAddress, proxyOnlyAddress, type Upstream } from "./upstream.ts";

/** Where listeners are while connections are captured; each has an address of its own. */
export const CAPTURE_PORT = 15_004;

/** How a program's connections to an upstream reach its agent. */
export interface PlacedUpstream extends Upstream {
  /** What its names must resolve to. */
  readonly address: string;
  /** `undefined` when only clients of the proxy can reach it. */
  readonly listen: string | undefined;
  /** Why it has no listener. */
  readonly problem: string | undefined;
}

export interface Placing {
  /** Keeps the addresses of agents on one machine apart, since each calls with its own identity. */
  readonly salt: string;
  /** A program on all addresses would take the connections to these ports itself. */
  readonly ownPorts: readonly number[];
  readonly isCaptured: boolean;
  /** Addresses that the hosts file gives names already. */
  readonly hosts?: ReadonlyMap<string, string>;
  /** Why an address cannot be bound. */
  readonly refusals?: ReadonlyMap<string, string>;
}

/** A name has one address, so all its ports get a listener, or none does. */
export function placeUpstreams(upstreams: readonly Upstream[], placing: Placing): PlacedUpstream[] {
  const placed = upstreams.map((one) => place(one, placing));
  return placed.map((one) => {
    const [name] = one.names;
    const { problem } = placed.find((other) => other.names[0] === name && other.problem) ?? {};
    if (name === undefined || problem === undefined) return one;
    return {
      ...one,
      address: givenProxyOnly(one, placing.hosts) ?? proxyOnlyAddress(name),
      listen: undefined,
      problem,
    };
  });
}

function place(upstream: Upstream, placing: Placing): PlacedUpstream {
  const { salt, ownPorts, isCaptured, hosts, refusals } = placing;
  const {
    host,
    port,
    names: [name],
  } = upstream;
  if (name === undefined)
    return { ...upstream, address: host, listen: joinHostPort(host, port), problem: undefined };
  const given = hosts?.get(host);
  // Systems give these two to the machine itself.
  const isUsable = given?.startsWith("127.") && given !== "127.0.0.1" && given !== "127.0.1.1";
  const address = given && isUsable ? given : loopbackAddress(salt + name);
  if (isCaptured) {
    const listen = `${loopbackAddress(`${salt}${name}:${port}`)}:${CAPTURE_PORT}`;
    return { ...upstream, address, listen, problem: undefined };
  }
  const listen = `${address}:${port}`;
  const isOwn = ownPorts.includes(port) || givenProxyOnly(upstream, hosts) !== undefined;
  const problem = isOwn ? `the program itself listens on port ${port}` : refusals?.get(listen);
  return { ...upstream, address, listen, problem };
}

/** Injection knows the ports of all programs in a pod, and says so by this address. */
function givenProxyOnly({ host, names }: Upstream, hosts: Placing["hosts"]): string | undefined {
  return names.map(proxyOnlyAddress).find((address) => address === hosts?.get(host));
}

/** The entries of a hosts file for them: the names of each address. */
export function hostsOf(placed: readonly PlacedUpstream[]): Map<string, string[]> {
  const hosts = new Map<string, string[]>();
  for (const { address, names } of placed)
    if (names.length > 0)
      hosts.set(address, [...new Set([...(hosts.get(address) ?? []), ...names])]);
  return hosts;
}
