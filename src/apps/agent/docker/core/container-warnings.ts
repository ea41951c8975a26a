import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import type { Port } from "../../../../shared/core/instance.ts";
import { MAX_PORTS } from "../../../../shared/core/validate-instance.ts";
import { type Container, LABEL_PREFIX, ndotsOf, SIGNAL } from "./container.ts";
import { AUTO_PORTS, FIRST_EPHEMERAL_PORT, type FoundPorts, type OpenPorts } from "./open-ports.ts";
import { NETWORK_NAME } from "./subnet.ts";

/** Finds labels that the agent never sees, such as those with a misspelt prefix or under Compose's `deploy`. */
export function missingLabelWarnings({ isOnBridge, labels }: Container): string[] {
  if (!isOnBridge || Object.keys(labels).length > 0) return [];
  return [
    `it has no label ${LABEL_PREFIX}service, so it can neither make nor receive calls on ${NETWORK_NAME}; add the label, or remove the network`,
  ];
}

/** Returns a warning if a container on the bridge can forge the source addresses by which the agent identifies callers. */
export function spoofingWarnings({
  isPrivileged,
  addedCapabilities: added,
  droppedCapabilities: dropped,
}: Container): string[] {
  const risk = "so it can use the address and identity of another container";
  if (isPrivileged) return [`it is privileged, ${risk}; remove privileged`];
  const isAdded = (name: string): boolean =>
    added.includes("ALL") ? !dropped.includes(name) : added.includes(name);
  const hasDefaultRaw = !dropped.includes("NET_RAW") && !dropped.includes("ALL");
  const held = ["NET_RAW", "NET_ADMIN"].filter(
    (name) => isAdded(name) || (name === "NET_RAW" && hasDefaultRaw),
  );
  return held.map(
    (name) =>
      `it has the capability ${name}, ${risk}; list ${name} in cap_drop, and not in cap_add`,
  );
}

/** Returns the reasons for which calls to the container's open ports are refused, unless its label may mean that. */
export function portWarnings(
  { labels, pid }: Container,
  registered: readonly Port[],
  findsPorts: boolean,
  { tcp, udp }: OpenPorts,
): string[] {
  const label = `${LABEL_PREFIX}port`;
  if (findsPorts && "port" in labels && pid === 0)
    return [
      `the agent cannot see its process, so ${AUTO_PORTS} finds no ports; give the agent's container pid: host, or list the ports in ${label}`,
    ];
  if (registered.length === 0) return [];
  const isRegistered = (number: number): boolean => registered.some(({ port }) => port === number);
  const others = tcp
    .filter((port) => !isRegistered(port) && port < FIRST_EPHEMERAL_PORT)
    .join(", ");
  const warnings: string[] = [];
  if (others !== "" && findsPorts)
    warnings.push(
      `it also listens on ${others}, but Weir registers at most ${MAX_PORTS} ports; list the ports that containers call in ${label}`,
    );
  else if (others !== "" && !tcp.some(isRegistered))
    warnings.push(
      `it listens only on ${others}, which ${label} excludes; correct the label, or end it with ,${AUTO_PORTS}`,
    );
  if (udp.length > 0)
    warnings.push(
      `it listens for UDP on ${udp.join(", ")}, which Weir does not carry; if containers call it there, set ${label} to none`,
    );
  return warnings;
}

export function defaultPortWarnings({ found, verdict }: FoundPorts): string[] {
  if (!verdict?.lacksDefault || !verdict.hasStarted) return [];
  return [
    `it listens on ${found.join(", ")}, but on no listed port, so callers that name no port, such as the gateway, fail; write their port first in ${LABEL_PREFIX}port`,
  ];
}

/** Applies to a container that declares no port, while other instances of its service do. */
export function withheldPortWarnings({ tcp }: OpenPorts): string[] {
  const ports = tcp.filter((port) => port < FIRST_EPHEMERAL_PORT).join(", ");
  if (ports === "") return [];
  return [
    `it listens on ${ports}, but gets no requests, because only other instances of its service declare ports; set ${LABEL_PREFIX}port to its ports, or to none`,
  ];
}

interface MemberContext {
  readonly gateway: string;
  readonly isSecured: boolean;
  /** How many of the ports the label or the image names. Default: all. */
  readonly listedCount?: number;
}

/** Returns the settings with which a container that has joined would lose requests or bypass the mesh. */
export function memberWarnings(
  { dnsServers, dnsSearch, dnsOptions, stopSignal, publishedPorts, pid }: Container,
  ports: readonly Port[],
  { gateway, isSecured, listedCount }: MemberContext,
): string[] {
  const warnings: string[] = [];
  if (dnsServers[0] !== gateway)
    warnings.push(
      `it cannot resolve service names, because the agent is not its first DNS server; set dns: ${gateway}`,
    );
  const isSearched = dnsSearch.some(
    (domain) => domain.toLowerCase().replace(/\.$/, "") === MESH_DOMAIN,
  );
  // With Docker's default of ndots:0, Docker answers a bare name before the search domain is tried.
  if (!isSearched || ndotsOf(dnsOptions) === 0)
    warnings.push(
      `its calls to service names without .${MESH_DOMAIN} can miss the agent; set dns_search: ${MESH_DOMAIN} and dns_opt: ["ndots:1"]`,
    );
  const listed = ports.slice(0, listedCount);
  const isHttp = listed.length > 0 && listed.every(({ protocol }) => protocol !== "tcp");
  if (isHttp && stopSignal !== SIGNAL.cont)
    warnings.push(
      "it gets its stop signal before it is drained, so a deploy can lose requests; set stop_signal: SIGCONT",
    );
  if (stopSignal === SIGNAL.cont && pid === 0)
    warnings.push(
      "the agent cannot see its process, so it is killed without its stop signal when Docker shuts down; give the agent's container pid: host",
    );
  for (const { port } of ports)
    if (isSecured && publishedPorts.includes(port))
      warnings.push(
        `its port ${port} is published, but Weir closes it whenever the service refuses some caller, as in strict mode; use a gateway, and remove the port from ports`,
      );
  return warnings;
}
