import { joinHostPort } from "../../../../shared/core/host-port.ts";
import { nftChain } from "../../upstreams/core/capture-rules.ts";
import { type PortRules, rulesOf } from "./port-rules.ts";

export interface PortRedirect {
  /** The port on which the application listens. */
  readonly port: number;
  readonly inboundPort: number;
}

/**
 * Builds the rules that lead every connection from outside a pod to the inbound listeners. No source is exempt, because
 * kube-proxy gives the node's address to other traffic too. The listeners have only the pod's primary address, so
 * connections to its other addresses are rejected.
 */
export function podRules(podIp: string, redirects: readonly PortRedirect[]): PortRules {
  const family = podIp.includes(":") ? "ip6" : "ip";
  const toAgent = redirects.map(
    ({ port, inboundPort }) =>
      `iif != "lo" ${family} daddr ${podIp} tcp dport ${port} dnat ${family} to ${joinHostPort(podIp, inboundPort)}`,
  );
  const ports = [...new Set(redirects.map(({ port }) => port))].join(", ");
  const closing = [`iif != "lo" tcp dport { ${ports} } reject with tcp reset`];
  const inet = [
    ...nftChain("to_agent", "nat hook prerouting priority -100", toAgent),
    ...nftChain("own_ports", "filter hook input priority 0", closing),
  ];
  return rulesOf("weir-pod", { inet });
}
