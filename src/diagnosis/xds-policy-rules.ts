import { balancingDeviationsOf } from "../discovery/core/xds/client-balancing.ts";
import { clientKindOf } from "../discovery/core/xds/client-kind.ts";
import { parseResourceName } from "../routing/core/xds-resource-name.ts";
import { serviceKey } from "../shared/core/names.ts";
import type { AgentFacts, ServiceFacts } from "./facts.ts";
import { abbreviateList, type DiagnosisRule, type RuleViolation } from "./rule.ts";
import { cliServiceName } from "./service-rules.ts";

const policyOf = ({ operatorPolicy, policy }: ServiceFacts): string => operatorPolicy ?? policy;

const isProxy = ({ softwareVersion, xdsClusters }: AgentFacts): boolean =>
  xdsClusters !== undefined && /^envoy\b/.test(softwareVersion);

const clientName = ({ id, peer, softwareVersion }: AgentFacts): string =>
  `${id || peer} (${softwareVersion})`;

/** Whether an xDS client uses a service. Envoy receives every service. */
function calls(agent: AgentFacts, { namespace, name }: ServiceFacts): boolean {
  const isIt = (cluster: string): boolean => {
    const parsed = parseResourceName(cluster);
    return typeof parsed !== "string" && parsed.key === serviceKey(namespace, name);
  };
  return isProxy(agent) || (agent.xdsClusters?.some(isIt) ?? false);
}

function departuresAt(service: ServiceFacts, agents: readonly AgentFacts[]): RuleViolation[] {
  const found = new Map<string, { isIgnored: boolean; clients: string[] }>();
  for (const agent of agents.filter((one) => calls(one, service))) {
    const kind = isProxy(agent) ? "envoy" : clientKindOf(agent.softwareVersion, false);
    const [, minor] = /^envoy v?1\.(\d+)/.exec(agent.softwareVersion) ?? [];
    for (const { text, isIgnored } of balancingDeviationsOf(
      kind,
      policyOf(service),
      minor === undefined ? undefined : Number(minor),
    )) {
      const entry = found.get(text) ?? { isIgnored, clients: [] };
      entry.clients.push(clientName(agent));
      found.set(text, entry);
    }
  }
  return [...found].map(([text, { isIgnored, clients }]) => ({
    subject: cliServiceName(service),
    severity: isIgnored ? "warning" : "info",
    what: `In ${abbreviateList(clients)}, ${text}.`,
    fix: "weir agent -- COMMAND    # run a client with an agent if it needs the full balancing policy",
  }));
}

export const XDS_POLICY_RULES: readonly DiagnosisRule[] = [
  {
    id: "xds-policy-unsupported",
    severity: "warning",
    title: "An xDS client supports only part of a service's balancing policy",
    why: "The xDS client balances requests differently than an agent does.",
    find: ({ agents, services }) => {
      const clients = agents?.filter(({ xdsClusters }) => xdsClusters !== undefined);
      return (
        clients &&
        services
          ?.filter((service) => policyOf(service) !== "")
          .flatMap((service) => departuresAt(service, clients))
      );
    },
  },
  {
    id: "xds-no-session-filter",
    severity: "warning",
    title: "Services use sticky sessions, but an Envoy's listeners have no session filters",
    why: "Without session filters, Envoy sets no session cookie and may send each request to a different instance.",
    find: ({ agents, services }) => {
      if (agents === undefined || services === undefined) return undefined;
      const names = services
        .filter((one) => /[?&]session=/.test(policyOf(one)))
        .map(cliServiceName);
      return agents
        .filter((agent) => names.length > 0 && isProxy(agent) && agent.hasSessionFilters !== true)
        .map((agent) => ({
          subject: clientName(agent),
          what: `This Envoy does not keep sticky sessions for ${abbreviateList(names)}.`,
          fix: "weir xds listeners edge.yaml > new.json && mv new.json listeners.json",
        }));
    },
  },
];
