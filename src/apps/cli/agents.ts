import type { Command } from "commander";
import type { AgentSummary, ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { ClusterSummary } from "../../replication/cluster-status.ts";
import { formatCountOf } from "../../shared/core/counted.ts";
import { formatDuration } from "../../shared/core/duration-text.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "./connection.ts";
import type { CliContext } from "./context.ts";
import { EXIT } from "./exit-code.ts";
import { otherLiveReplicas, queryOtherReplicas } from "./other-replicas.ts";
import { printJson } from "./output.ts";
import { type Column, formatTable } from "./table.ts";
import type { CommandExitStatus } from "./verdict.ts";

interface AgentsOptions extends ConnectionOptions {
  readonly allReplicas?: boolean;
}

const COLUMNS: readonly Column<AgentSummary>[] = [
  { title: "AGENT", text: ({ id }) => id },
  { title: "ROLE", text: roleOf },
  { title: "STATE", text: ({ state }) => state.toUpperCase() },
  {
    title: "SERVICES",
    text: ({ subscriptionCount }) => String(subscriptionCount),
    isNumeric: true,
  },
  { title: "VERSION", text: ({ version }) => String(version), isNumeric: true },
  {
    title: "BEHIND",
    text: ({ versionsBehind }) => (versionsBehind === 0 ? "" : String(versionsBehind)),
    isNumeric: true,
  },
  {
    title: "LAG",
    text: ({ lagMs }) => (lagMs === 0 ? "" : formatDuration(lagMs)),
    isNumeric: true,
  },
  {
    title: "CONNECTED",
    text: ({ connectedMs }) => formatDuration(connectedMs),
    isNumeric: true,
  },
  { title: "REPLICA", text: ({ replicaId }) => replicaId },
  { title: "PEER", text: ({ peer }) => peer },
  { title: "SOFTWARE", text: ({ softwareVersion }) => softwareVersion },
  { title: "NOTE", text: ({ lastRejection }) => lastRejection },
];

export function defineAgents(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .option(
      "--all-replicas",
      "also query the other control plane replicas at their advertised addresses, and list their agents",
    )
    .action(async (options: AgentsOptions) => {
      const { cluster, own } = await withApi(context, options, ask);
      const others = otherLiveReplicas(cluster);
      const isAll = options.allReplicas === true;
      const more = await queryOtherReplicas(context, options, isAll ? others : [], (api) =>
        api.admin.listAgents({}),
      );
      print(context, options, [...own, ...more.responses.flatMap(({ agents }) => agents)]);
      for (const { id, reason } of more.failures)
        context.terminal.say(`agents of ${id} are not listed: ${reason}`);
      if (more.failures.length > 0) verdict.exitCode = EXIT.failed;
      if (isAll || others.length === 0) return;
      context.terminal.say(
        `${formatCountOf(others.length, "other replica")} may have more: weir agents --all-replicas`,
      );
    });
}

async function ask(
  api: ControlPlaneApi,
): Promise<{ cluster: ClusterSummary; own: AgentSummary[] }> {
  const { agents: own } = await api.admin.listAgents({});
  return { cluster: await api.admin.listMembers({}), own };
}

function print(context: CliContext, options: AgentsOptions, agents: readonly AgentSummary[]): void {
  if (options.output === "json") printJson(context, { agents: agents.map(asJson) });
  else if (agents.length > 0) {
    context.terminal.out(formatTable(COLUMNS, agents, context.terminal.hasColours));
  } else {
    context.terminal.say("no agents are connected; start one with: weir agent");
  }
}

function asJson({ state, ...agent }: AgentSummary): object {
  return { ...agent, role: roleOf(agent), state: state.toUpperCase() };
}

function roleOf({ isDataPlane }: Pick<AgentSummary, "isDataPlane">): string {
  return isDataPlane ? "data-plane" : "observer";
}
