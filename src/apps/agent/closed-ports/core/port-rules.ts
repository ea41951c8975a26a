/** Builds the nftables rules that close applications' own ports, from validated addresses and numbers only. */
import { loopbackAddress } from "../../../../routing/core/upstream.ts";
import { hash64 } from "../../../../shared/core/hash.ts";
import { BRIDGE_NAME } from "../../docker/core/subnet.ts";
import { nftChain, RULES_CHECK_PORT } from "../../upstreams/core/capture-rules.ts";

export interface PortRules {
  /** The script for `nft -f`, which applies it atomically. */
  readonly script: string;
  /**
   * A datagram to this address's `RULES_CHECK_PORT` is refused exactly while these rules are in force. `undefined` if the
   * script closes nothing, and only removes the earlier rules.
   */
  readonly proofAddress: string | undefined;
}

export interface ClosedContainer {
  readonly addresses: readonly string[];
  readonly macAddresses: readonly string[];
  readonly ports: readonly number[];
  /** Whether every port that the container may open belongs to its service. */
  readonly closesAll: boolean;
  /** Where Docker publishes the closed ports. `address` is `undefined` for all of the host's addresses. */
  readonly published: readonly { readonly address: string | undefined; readonly port: number }[];
}

export const CONTAINER_PORTS_TABLE = "weir_ports_docker";

const REJECT = "reject with tcp reset";

/** @param file the absolute path of the file that lists the ports, which identifies the agent */
export function machinePortsTable(file: string): string {
  return `weir_ports_${hash64(file).toString(16)}`;
}

/** The rules use no connection tracking, which would limit and slow all other connections of the machine. */
export function machinePortRules(table: string, ports: readonly number[]): PortRules {
  const closing = `iif != "lo" tcp dport ${setOf(ports)} ${REJECT}`;
  const chains = [
    ...nftChain("input", "filter hook input priority -10", [closing]),
    // A port that Docker publishes never reaches the input hook. The service addresses of a Docker agent are local too.
    ...nftChain("published", "filter hook prerouting priority -300", [
      `iifname != "${BRIDGE_NAME}" fib daddr type local ${closing}`,
    ]),
  ];
  return rulesOf(table, { inet: ports.length > 0 ? chains : [] });
}

/** The host's own connections, and so the agent's, pass none of these hooks. */
export function containerPortRules(containers: readonly ClosedContainer[]): PortRules {
  const routed = containers.flatMap((one) =>
    one.addresses.flatMap((address) =>
      portMatches(one).map((ports) => `${destination(address)} ${ports} ${REJECT}`),
    ),
  );
  const bridged = containers.flatMap((one) =>
    one.macAddresses.flatMap((mac) =>
      portMatches(one).map((ports) => `ether daddr ${mac} ${ports} drop`),
    ),
  );
  const published = containers
    .flatMap((one) => one.published)
    .map(({ address, port }) => `${destination(address)} tcp dport ${port} ${REJECT}`);
  const inet = [
    ...nftChain("routed", "filter hook forward priority -20", routed),
    // This chain precedes Docker's translation, which leads to an address that the agent may not know yet.
    ...nftChain("published", "filter hook prerouting priority -300", [
      `iifname { "lo", "${BRIDGE_NAME}" } return`,
      "fib daddr type != local return",
      ...published,
    ]),
    // On the bridge, the service addresses are local too. docker-proxy would connect to the container as the host.
    ...nftChain("proxied", "filter hook input priority -10", [
      `iifname != "${BRIDGE_NAME}" return`,
      "ct status dnat return",
      ...published,
    ]),
  ];
  // Traffic within one network reaches the chains above only if the module br_netfilter is loaded.
  const bridge = nftChain("bridged", "filter hook forward priority 10", bridged);
  const tables = routed.length + published.length > 0 ? { inet, bridge } : { inet: [], bridge: [] };
  return rulesOf(CONTAINER_PORTS_TABLE, tables);
}

/** Known ports lose their open connections too. At other numbers, that would end the container's own calls. */
function portMatches({ ports, closesAll }: ClosedContainer): string[] {
  return [
    ...(ports.length > 0 ? [`tcp dport ${setOf(ports)}`] : []),
    ...(closesAll ? ["tcp flags & (syn | ack) == syn"] : []),
  ];
}

function destination(address: string | undefined): string {
  return address === undefined ? "" : `${address.includes(":") ? "ip6" : "ip"} daddr ${address}`;
}

function setOf(ports: readonly number[]): string {
  return `{ ${[...new Set(ports)].sort((a, b) => a - b).join(", ")} }`;
}

/** @param tables the chains of each address family; none to remove the table */
export function rulesOf(
  name: string,
  tables: Readonly<Record<string, readonly string[]>>,
): PortRules {
  const all = Object.values(tables).flat();
  const proofAddress = all.length > 0 ? loopbackAddress([name, ...all].join()) : undefined;
  const proof = nftChain("proof", "filter hook output priority -300", [
    `ip daddr ${proofAddress} udp dport ${RULES_CHECK_PORT} drop`,
  ]);
  const lines = Object.entries(tables).flatMap(([family, chains]) => {
    const table = `table ${family} ${name}`;
    const body = [`${table} {`, ...chains, ...(family === "inet" ? proof : []), "}"];
    // The table is declared first, because deleting a missing one is an error.
    return [table, `delete ${table}`, ...(chains.length > 0 ? body : [])];
  });
  return { script: `${lines.join("\n")}\n`, proofAddress };
}
