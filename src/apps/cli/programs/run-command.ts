import { pause } from "../../../shared/timing/pause.ts";
import type { AgentConfig } from "../../agent/config.ts";
import type { RunningAgent } from "../../agent/main.ts";
import type { CliContext } from "../context.ts";
import { commandEnvironment } from "./command-environment.ts";
import { CommandSignals, stopSignalsOf, type TerminalSharing } from "./command-signals.ts";
import type { ConfiguredProgram, RunningProgram } from "./programs.ts";
import { StartedCommand } from "./started-command.ts";

const READY_POLL_MS = 100;

/** The delay before the agent prints why the command has not started yet. */
const SAY_WAITING_AFTER_MS = 5_000;

export interface CurrentProcess {
  hasTerminal(): boolean;
  /** Whether stdin is a terminal and this process is its foreground job. */
  isInteractive(): boolean;
  /** As PID 1, restarts the agent under an init process and does not return. @returns whether orphans are reaped */
  ensureReaper(): boolean;
}

export interface RunCommandOptions {
  readonly context: CliContext;
  readonly own: CurrentProcess;
  readonly config: AgentConfig;
  readonly command: readonly string[];
  startAgent(signal: AbortSignal): Promise<{
    readonly agent: RunningAgent;
    readonly running: RunningProgram & Required<Pick<RunningProgram, "reload">>;
  }>;
}

/**
 * Starts the command of `weir agent -- CMD` once the agent is ready. On shutdown, the agent first removes the command's
 * instances from the mesh, and then stops the command. The agent proxies the command's requests until the command
 * exits, and then exits with the same code.
 */
export function configureAgentCommand(
  options: RunCommandOptions,
): Omit<ConfiguredProgram, "settings"> {
  const { context, own, config, command } = options;
  const terminal = terminalUse(config, own);
  const stopSignals = stopSignalsOf(config.stopSignals, terminal);
  const start = async (stopped: AbortSignal): Promise<RunningProgram> => {
    const isReaped = own.ensureReaper();
    const signals = new CommandSignals(stopSignals, terminal);
    const { agent, running } = await options.startAgent(stopped);
    const { log } = agent;
    if (!isReaped) log.warn({}, NO_REAPER);
    const env = await environmentOf(options, agent, running);
    if (!(await untilReady(context, agent, stopped))) {
      await running.stop();
      throw stopped.reason;
    }
    const wrapped = [...(agent.upstreams?.hosts?.prefix(env) ?? []), ...command];
    const sharesTerminal = terminal === "shared";
    const started = new StartedCommand({ command: wrapped, env, sharesTerminal, context, log });
    signals.forwardTo(started);
    return {
      lines: running.lines,
      ended: started.ended,
      whyNotReady: () => agent.whyNotStarted(),
      async reload() {
        if (config.forwardSighup) started.signal("SIGHUP");
        return running.reload();
      },
      async stop(given) {
        const { exit } = started;
        const signal = given ?? "SIGTERM";
        if (given === undefined && exit !== undefined) agent.applicationEnded(exit);
        // No caller gains from a drain that outlasts the program. The other calls report the errors.
        started.ended.then(() => agent.leave(0)).catch(() => undefined);
        await agent.leave(started.hasEnded ? 0 : undefined);
        const forwarded = signal === config.restartSignal ? "SIGTERM" : signal;
        const exitCode = await started.stop(forwarded, config.stopTimeout);
        await running.stop();
        return exitCode;
      },
    };
  };
  return { stopSignals, start, hasCommand: true };
}

async function environmentOf(
  { context, command, config }: RunCommandOptions,
  agent: RunningAgent,
  running: RunningProgram,
) {
  try {
    const info = { ...agent, refuseOutsideHosts: config.refuseOutsideHosts };
    return commandEnvironment(context.env, info, command, (text) => agent.log.warn({}, text));
  } catch (error) {
    await running.stop();
    throw error;
  }
}

const NO_REAPER =
  "the agent is process 1 and finds no /bin/sh, so orphans of the program stay zombies: " +
  "start it below an init, for example with docker run --init or tini";

/** By default, Ctrl-C reaches the wrapped command directly if the agent has no instances to drain. */
function terminalUse(
  { shareTerminal, instances }: AgentConfig,
  own: CurrentProcess,
): TerminalSharing {
  if (!own.hasTerminal()) return "none";
  return (shareTerminal ?? (instances.length === 0 && own.isInteractive())) ? "shared" : "agent";
}

/** @returns `false` if the agent is stopped first */
async function untilReady(
  { clock, terminal }: CliContext,
  agent: RunningAgent,
  stopped: AbortSignal,
): Promise<boolean> {
  const startedAtMs = clock.nowMs();
  let hasSaid = false;
  for (let pauseMs = 0; ; pauseMs = READY_POLL_MS) {
    await pause(clock, pauseMs);
    if (stopped.aborted) return false;
    const missing = agent.whyNotReady();
    if (missing.length === 0) return true;
    if (!hasSaid && clock.nowMs() - startedAtMs > SAY_WAITING_AFTER_MS) {
      hasSaid = true;
      terminal.say(
        `the command starts when the agent is ready; still waiting: ${missing.join("\n")}`,
      );
    }
  }
}
