import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import type { Port } from "../../../../shared/core/instance.ts";
import { type Container, LABEL_PREFIX, ndotsOf, SIGNAL } from "./container.ts";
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

/** @param open the ports on which the container listens, such as `80` and `8125/udp` */
export function unlistedPortWarnings(listed: readonly Port[], open: readonly string[]): string[] {
  const unlisted = open.filter((one) => !listed.some(({ port }) => String(port) === one));
  if (listed.length === 0 || unlisted.length === 0) return [];
  return [
    `it also listens on ${unlisted.join(", ")}, but calls to its name reach only the ports in ${LABEL_PREFIX}port; if containers call another TCP port, add it there, and for UDP write none`,
  ];
}

/** Returns the settings with which a container that has joined would lose requests or bypass the mesh. */
export function memberWarnings(
  { dnsServers, dnsSearch, dnsOptions, stopSignal, publishedPorts, pid }: Container,
  ports: readonly Port[],
  { gateway, isSecured }: { readonly gateway: string; readonly isSecured: boolean },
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
  const isHttp = ports.length > 0 && ports.every(({ protocol }) => protocol !== "tcp");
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
        `its port ${port} is published, which bypasses access rules; remove the port from ports`,
      );
  return warnings;
}
