import type { Command } from "commander";
import type { ServerStatusResponse } from "../../api/control-plane-api.ts";
import { formatCountOf } from "../../shared/core/counted.ts";
import { formatDuration } from "../../shared/core/duration-text.ts";
import { addAgentOption } from "./ask-agent.ts";
import {
  accessSettingsOf,
  addClientOptions,
  type ConnectionOptions,
  withApi,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { EXIT } from "./exit-code.ts";
import { printJson } from "./output.ts";
import type { CommandExitStatus } from "./verdict.ts";

interface HealthOptions extends ConnectionOptions {
  readonly agent?: string;
}

/**
 * `weir health`: the container health check. Fails if any part of the server is degraded. NATS problems are ignored,
 * because restarting the server would not fix them.
 */
export function defineHealth(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addAgentOption(
    addClientOptions(command),
    "check the agent at this admin address instead of the control plane",
  ).action(async (options: HealthOptions) => {
    const isWell =
      options.agent === undefined
        ? await serverHealth(context, options)
        : await agentHealth(context, options, options.agent);
    if (!isWell) verdict.exitCode = EXIT.failed;
  });
}

async function agentHealth(
  context: CliContext,
  options: HealthOptions,
  agent: string,
): Promise<boolean> {
  // /ready needs no authentication, so no token is sent.
  const access = { ...accessSettingsOf(context, options), token: undefined, tokenFile: undefined };
  const { status, body } = await context.agentPage(agent, "/ready", access);
  const isReady = status === 200;
  const detail = body.trim();
  if (options.output === "json") printJson(context, { agent, isReady, detail });
  else context.terminal.out(`agent at ${agent}: ${isReady ? "ready" : `not ready: ${detail}`}\n`);
  return isReady;
}

async function serverHealth(context: CliContext, options: HealthOptions): Promise<boolean> {
  const state = await withApi(context, options, (api) => api.admin.getStatus({}));
  if (options.output === "json") printJson(context, state);
  else context.terminal.out(`${serverStateLines(state).join("\n")}\n`);
  const { policyStore, degraded } = state;
  const ofNats = policyStore?.kind === "nats" ? policyStore.problem : "";
  return degraded.every((what) => what === ofNats);
}

function serverStateLines(state: ServerStatusResponse): string[] {
  const { serviceCount, instanceCount, watchCount, sessionCount } = state;
  return [
    `replica ${state.replicaId}, Weir ${state.softwareVersion}, up ${formatDuration(state.uptimeMs)}`,
    state.isSettled
      ? "settled: its list of instances is complete"
      : "not settled yet: instances may still be reconnecting",
    [
      formatCountOf(serviceCount, "service"),
      formatCountOf(instanceCount, "instance"),
      formatCountOf(watchCount, "watcher"),
      formatCountOf(sessionCount, "session"),
    ].join(", "),
    ...state.frozen.map(
      ({ scope, reason, frozenForMs }) =>
        `expiry of ${scope} has been frozen for ${formatDuration(frozenForMs)}: ${reason}`,
    ),
    ...state.degraded.map((what) => `degraded: ${what}`),
  ];
}
