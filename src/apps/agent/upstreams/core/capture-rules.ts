import { loopbackAddress } from "../../../../routing/core/upstream.ts";
import { CAPTURE_PORT, type PlacedUpstream } from "../../../../routing/core/upstream-places.ts";
import { hash64 } from "../../../../shared/core/hash.ts";
import { splitHostPort } from "../../../../shared/core/host-port.ts";

export interface CaptureOptions {
  /** A seed that stays the same across restarts, so that a restarted agent replaces its own nftables rules. */
  readonly salt: string;
  readonly upstreams: readonly PlacedUpstream[];
  readonly closedPorts: readonly number[];
  /** The networks that may still connect to `closedPorts`. */
  readonly allowed: readonly string[];
}

export interface CaptureRules {
  readonly table: string;
  /** The script for `nft -f`, which applies it atomically. */
  readonly script: string;
  /**
   * The address for verifying the rules. A connection to its `RULES_CHECK_PORT` arrives at its `CAPTURE_PORT` exactly
   * when these rules are in force.
   */
  readonly proofAddress: string;
}

export const RULES_CHECK_PORT = 15_005;

/** Builds the nftables script from validated addresses and numbers only, never from names. */
export function captureRules({
  salt,
  upstreams,
  closedPorts,
  allowed,
}: CaptureOptions): CaptureRules {
  const table = captureTableName(salt);
  const redirects = upstreams.flatMap(({ names, address, port, listen = "" }) =>
    names.length === 0 ? [] : redirect(address, port, splitHostPort(listen).host),
  );
  const closingAt = (field: string): string[] => {
    const ports = `${field} { ${[...new Set(closedPorts)].join(", ")} }`;
    const exceptions = allowed.map(
      (network) => `${network.includes(":") ? "ip6" : "ip"} saddr ${network} ${ports} accept`,
    );
    return closedPorts.length === 0
      ? []
      : [...exceptions, `iif != "lo" ${ports} reject with tcp reset`];
  };
  const closing = closingAt("tcp dport");
  const proofAddress = loopbackAddress([table, ...redirects, ...closing].join());
  const script = [
    `table inet ${table}`,
    `delete table inet ${table}`,
    `table inet ${table} {`,
    ...nftChain("upstreams", "nat hook output priority -100", [
      ...redirects,
      redirect(proofAddress, RULES_CHECK_PORT, proofAddress),
    ]),
    ...nftChain("own_ports", "filter hook input priority 0", closing),
    // A port that Docker publishes never reaches the input hook.
    ...nftChain(
      "published",
      "filter hook forward priority -10",
      closingAt("ct status dnat ct direction original meta l4proto tcp ct original proto-dst"),
    ),
    "}\n",
  ];
  return { table, script: script.join("\n"), proofAddress };
}

export function captureTableName(salt: string): string {
  return `weir_${hash64(salt).toString(16)}`;
}

function redirect(address: string, port: number, to: string): string {
  return `ip daddr ${address} tcp dport ${port} dnat ip to ${to}:${CAPTURE_PORT}`;
}

export function nftChain(name: string, type: string, rules: readonly string[]): string[] {
  return [`  chain ${name} {`, ...[`type ${type};`, ...rules].map((line) => `    ${line}`), "  }"];
}
