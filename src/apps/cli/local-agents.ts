import { z } from "zod";
import type { PortInspector } from "../../diagnosis/check-probe.ts";
import { parseHostPort } from "../../shared/core/host-port.ts";
import { parseJsonOrUndefined } from "../../shared/core/parse-json.ts";
import { DEFAULT_AGENT_ADMIN } from "./ask-agent.ts";
import {
  type AccessOptions,
  accessSettingsOf,
  configuredServers,
  DEFAULT_SERVER,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";

const ENDPOINTS = z.object({
  controlPlane: z.object({
    isConnected: z.boolean(),
    address: z.string().refine((text) => parseHostPort(text) !== undefined),
  }),
});

const INSTANCES = z.object({ instances: z.array(z.object({ key: z.string() })) });

export interface AgentControlPlane {
  readonly server: string;
  /** The admin address of the agent that uses this control plane. */
  readonly agent: string;
}

/**
 * Lists the admin addresses of local agents. The default address is probed and listed first, because agents announce
 * themselves only on Linux.
 */
export async function localAgents(probe: PortInspector): Promise<string[]> {
  const announced = await probe.announcedAgents();
  const others = announced.filter((address) => address !== DEFAULT_AGENT_ADMIN);
  const hasDefault =
    others.length < announced.length || (await probe.port(DEFAULT_AGENT_ADMIN)).kind !== "closed";
  return hasDefault ? [DEFAULT_AGENT_ADMIN, ...others] : others;
}

/**
 * Finds the control plane of a local agent. @returns `undefined` if a control plane is configured or runs at the
 * default address, or if no agent knows another address
 */
export async function findLocalAgentServer(
  context: CliContext,
  options: AccessOptions & { readonly agent?: string },
): Promise<AgentControlPlane | undefined> {
  const probe = await probeIfUnnamed(context, options);
  if (probe === undefined) return undefined;
  const agents = options.agent === undefined ? await localAgents(probe) : [options.agent];
  const states = (await Promise.all(agents.map((agent) => stateOf(probe, agent)))).flat();
  const found = states.find(({ isConnected }) => isConnected) ?? states[0];
  return found?.server === DEFAULT_SERVER ? undefined : found;
}

/** For read-only commands: finds the control plane with `findLocalAgentServer`, and prints its address. */
export async function announceAgentsServer(
  context: CliContext,
  options: Parameters<typeof findLocalAgentServer>[1],
): Promise<AgentControlPlane | undefined> {
  const found = await findLocalAgentServer(context, options);
  if (found !== undefined) sayFound(context, found);
  return found;
}

/**
 * Finds the local agent that registers an instance, and prints and returns that agent's control plane address.
 * @param key `NAMESPACE/SERVICE/ID`
 * @throws UsageError if two such agents name different control planes, because any local user can pose as an agent
 */
export async function serverOfInstance(
  context: CliContext,
  options: AccessOptions,
  key: string,
): Promise<string | undefined> {
  const probe = await probeIfUnnamed(context, options);
  if (probe === undefined) return undefined;
  const ifOwner = async (agent: string): Promise<AgentControlPlane[]> => {
    const page = await probe.page(agent, "/instances");
    const listed =
      INSTANCES.safeParse(parseJsonOrUndefined(page?.body ?? "")).data?.instances ?? [];
    return listed.some((one) => one.key === key) ? stateOf(probe, agent) : [];
  };
  const agents = await localAgents(probe);
  const owners = (await Promise.all(agents.map(ifOwner))).flat();
  if (agents.length > 0 && owners.length === 0)
    context.terminal.say(`no agent on this machine registers ${key}`);
  const servers = [...new Set(owners.map(({ server }) => server))];
  if (servers.length > 1)
    throw new UsageError(
      `the agents that register this instance use different control planes (${servers.join(", ")}); choose one with --server`,
    );
  if (owners[0] !== undefined) sayFound(context, owners[0]);
  return servers[0];
}

/** @returns `undefined` if the command must not ask the local agents for a control plane */
async function probeIfUnnamed(
  context: CliContext,
  options: AccessOptions,
): Promise<PortInspector | undefined> {
  if (configuredServers(context, options) !== undefined) return undefined;
  // If system CAs are trusted, a fake local agent could redirect the command to any host with a public certificate.
  if (accessSettingsOf(context, options).ca === "system") return undefined;
  const probe = await context.checkProbe();
  return (await probe.port(DEFAULT_SERVER)).kind === "closed" ? probe : undefined;
}

function sayFound({ terminal }: CliContext, { server, agent }: AgentControlPlane): void {
  terminal.say(`using ${server}, the control plane of the agent at ${agent}`);
}

async function stateOf(probe: PortInspector, agent: string) {
  // No service is named "-", so the response is small.
  const page = await probe.page(agent, "/endpoints?service=-");
  const state = ENDPOINTS.safeParse(parseJsonOrUndefined(page?.body ?? "")).data?.controlPlane;
  return state ? [{ agent, server: state.address, isConnected: state.isConnected }] : [];
}
