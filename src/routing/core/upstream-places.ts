import { joinHostPort } from "../../shared/core/host-port.ts";
import { loopbackAddress, proxyOnlyAddress, type Upstream } from "./upstream.ts";

/** The port of all upstream listeners while connections are captured. Each listener has its own IP address. */
export const CAPTURE_PORT = 15_004;

/** An upstream with the local address through which the application's connections reach the agent. */
export interface PlacedUpstream extends Upstream {
  /** The IP address to which the upstream's names must resolve. */
  readonly address: string;
  /** The listener's address; `undefined` if the upstream is reachable only through the proxy. */
  readonly listen: string | undefined;
  readonly problem: string | undefined;
}

export interface UpstreamPlacementOptions {
  /** Gives each agent on a machine different addresses. Agents cannot share them, as each has its own identity. */
  readonly salt: string;
  /** The application's own ports. Upstreams avoid them, because the application may listen on all addresses. */
  readonly ownPorts: readonly number[];
  readonly isCaptured: boolean;
  /** The addresses that the hosts file already assigns, by name. */
  readonly hosts?: ReadonlyMap<string, string>;
  /** The bind errors, by listen address. */
  readonly refusals?: ReadonlyMap<string, string>;
}

/** Assigns addresses to upstreams. A host name has one address, so all its ports get a listener, or none does. */
export function placeUpstreams(
  upstreams: readonly Upstream[],
  placing: UpstreamPlacementOptions,
): PlacedUpstream[] {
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

function place(upstream: Upstream, placing: UpstreamPlacementOptions): PlacedUpstream {
  const { salt, ownPorts, isCaptured, hosts, refusals } = placing;
  const {
    host,
    port,
    names: [name],
  } = upstream;
  if (name === undefined)
    return { ...upstream, address: host, listen: joinHostPort(host, port), problem: undefined };
  const given = hosts?.get(host);
  // Operating systems assign these two addresses to the machine's own names.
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

/**
 * Returns the upstream's proxy-only address if the hosts file assigns that address. Sidecar injection marks a port
 * conflict in a pod in this way.
 */
function givenProxyOnly(
  { host, names }: Upstream,
  hosts: UpstreamPlacementOptions["hosts"],
): string | undefined {
  return names.map(proxyOnlyAddress).find((address) => address === hosts?.get(host));
}

/** The names of each address, for the hosts file. */
export function namesByAddress(placed: readonly PlacedUpstream[]): Map<string, string[]> {
  const hosts = new Map<string, string[]>();
  for (const { address, names } of placed)
    if (names.length > 0)
      hosts.set(address, [...new Set([...(hosts.get(address) ?? []), ...names])]);
  return hosts;
}
