import { systemNetwork } from "../../../shared/network/local-network.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { commandOnlySettings, warnOfIdleBlocking } from "../application/config.ts";
import {
  type ApplicationOptions,
  type ApplicationProxy,
  openApplication,
} from "../application/open-application.ts";
import { type RunningAgent, startApplication } from "../application/running-agent.ts";
import { openMachinePorts } from "../closed-ports/io/open-machine-ports.ts";
import {
  type ProcessRuntime,
  type RuntimeStartOptions,
  withKnownReplicas,
} from "../runtime/open-runtime.ts";
import { isDefaultSetting } from "../runtime/settings.ts";
import { openWorkloadDir } from "../workload/open-workloads.ts";
import type { StandaloneConfig } from "./config.ts";
import { hasYieldedDefaultPort, recordDefaultPort } from "./io/default-port-record.ts";
import { choosePorts } from "./port-choice.ts";
import { takenPortWarnings } from "./taken-ports.ts";

export interface AgentStartOptions extends RuntimeStartOptions {
  /** The program that the agent is going to start, with its arguments. */
  readonly command?: readonly string[];
}

/** Settings that cannot be reloaded while a command runs, because the command has these addresses in its environment. */
const IN_COMMAND_ENVIRONMENT = ["listen", "upstream"];

/** @throws MeshError */
export async function startStandalone(
  given: StandaloneConfig,
  runtime: ProcessRuntime,
  {
    command: [program] = [],
    movesDefaultPorts = false,
    identity: givenIdentity,
  }: AgentStartOptions,
  cleanup: CleanupStack,
): Promise<RunningAgent> {
  const hasCommand = program !== undefined;
  const { log, joined, cache } = runtime;
  const config = withKnownReplicas(given, joined);
  const identity = joined?.identity ?? givenIdentity;
  const hasYielded = hasYieldedDefaultPort(cache);
  const circumstances = { hasCommand, hasIdentity: identity !== undefined, hasYielded };
  if (hasCommand)
    for (const warning of await takenPortWarnings(config, systemNetwork)) log.warn({}, warning);
  warnOfIdleBlocking(config, circumstances.hasIdentity, log);
  await openWorkloadDir(config, identity, log, cleanup);
  let opened: ApplicationProxy | undefined;
  const configured = () => (identity ? (opened?.config ?? config).instances : []);
  const options: ApplicationOptions = {
    traits: { passesOutside: hasCommand, refusesOutside: config.refuseOutsideHosts },
    member: joined?.identity,
    identity,
    hasCommand,
    portBlocker: openMachinePorts(config.closedPortsFile, configured, runtime, cleanup),
    fixed: hasCommand ? IN_COMMAND_ENVIRONMENT : [],
    ...(movesDefaultPorts && { choosePorts: (one) => choosePorts(one, circumstances) }),
  };
  const application = await openApplication(config, runtime, options, cleanup);
  opened = application;
  const agent = await startApplication(config.role, application, runtime, cleanup);
  if (
    movesDefaultPorts &&
    identity !== undefined &&
    !hasCommand &&
    isDefaultSetting(config, "listen")
  ) {
    const isOwned = !hasYielded && agent.movedPorts.listen === undefined;
    recordDefaultPort(cache, isOwned, log);
    const cause = hasYielded
      ? `another process listened on ${config.listen} when this agent first started`
      : `another process listens on ${config.listen}`;
    if (!isOwned)
      log.warn(
        { listen: agent.listenAddress },
        `${cause}, so requests to that port do not use this agent's identity. Give each agent its own --listen`,
      );
  }
  const unused = hasCommand ? [] : commandOnlySettings(config);
  if (unused.length > 0)
    log.warn({ unused }, "these settings apply only to a command: weir agent -- COMMAND");
  return agent;
}
