import { constants } from "node:os";
import type { Command } from "commander";
import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { StopSignal } from "../../../shared/core/signals.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { HaproxySettings } from "../../haproxy/main.ts";
import type { MigrationConfig, MirrorConfig } from "../../mirror/config.ts";
import type { MigrationPlan } from "../../mirror/main.ts";
import { dropNpxUnlessInNpm } from "../as-installed.ts";
import type { CliContext } from "../context.ts";
import { EXIT, UsageError } from "../exit-code.ts";
import { reportReadiness } from "../systemd/report-readiness.ts";
import { printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";
import { loadProgramFlags, type ProgramName } from "./program-flags.ts";

export type ParsedFlags = Readonly<Record<string, string | boolean | readonly string[]>>;

export interface EffectiveSetting {
  readonly name: string;
  readonly value: string;
  /** The display form of the value, if it differs from `value`. */
  readonly text?: string;
  /** Where the value came from, for example `flag`, `WEIR_LISTEN`, `agent.yaml` or `default`. */
  readonly source: string;
}

export interface ConfiguredProgram {
  readonly settings: readonly EffectiveSetting[];
  /** Warnings about settings that have no effect. */
  readonly warnings?: readonly string[];
  /** Whether the program wraps a command. Standard output is then reserved for the command's data, such as a backup. */
  readonly hasCommand?: boolean;
  /** The signals that stop the program. Default: `STOP_SIGNALS`. */
  readonly stopSignals?: readonly StopSignal[];
  /** @param signal aborts on a stop signal. An aborted start cleans up and rejects with the signal's reason. */
  start(signal: AbortSignal): Promise<RunningProgram>;
}

export interface RunningProgram {
  /** The startup message: the program's addresses and suggested next steps. */
  readonly lines: readonly string[];
  /** Returns why the program is not ready; empty when ready. If omitted, the program is ready once started. */
  readonly whyNotReady?: () => readonly string[];
  /** Drains and stops the program. @param signal the signal that requested the stop @returns the exit code, if any */
  stop(signal?: StopSignal): Promise<void> | Promise<number>;
  /** Rereads the program's files on SIGHUP. Omitted if the program has nothing to reload. */
  readonly reload?: () => Promise<SettingsReloadResult>;
  /** The exit code of a program that can end by itself, such as an agent with a command. */
  readonly ended?: Promise<number>;
}

/** Loads each program of `weir` with its settings. The methods reject if the settings are invalid. */
export interface ProgramLoader {
  /** The same programs with their settings taken from other environment variables. */
  withEnvironment(env: CliContext["env"]): ProgramLoader;
  server(flags: ParsedFlags): Promise<ConfiguredProgram>;
  /** @param command program and arguments to start once the agent is ready; empty for none. */
  agent(flags: ParsedFlags, command: readonly string[]): Promise<ConfiguredProgram>;
  /** Installs the rules for an agent's `--capture`, then exits. */
  capture(flags: ParsedFlags): Promise<ConfiguredProgram>;
  /** Installs the rules for an agent's `--closed-ports-file`, then exits. */
  closePorts(file: string): Promise<ConfiguredProgram>;
  gateway(flags: ParsedFlags): Promise<ConfiguredProgram>;
  kubernetes(flags: ParsedFlags): Promise<ConfiguredProgram>;
  dev(flags: ParsedFlags): Promise<ConfiguredProgram>;
  haproxy(settings: HaproxySettings): Promise<ConfiguredProgram>;
  /** Runs the demo on a temporary mesh, then exits. */
  demo(): Promise<ConfiguredProgram>;
  mirror(config: MirrorConfig): Promise<ConfiguredProgram>;
  migrate(config: MigrationConfig): Promise<ConfiguredProgram>;
  /** Computes a migration plan without changing either registry. */
  planMigration(config: MigrationConfig): Promise<MigrationPlan>;
}

export async function defineProgram(name: ProgramName) {
  const withFlags = await loadProgramFlags(name);
  return (
    command: Command,
    context: CliContext,
    verdict: CommandExitStatus,
    programs: ProgramLoader,
  ): void => {
    if (name === "agent")
      command.argument(
        "[command...]",
        "application command to start when the agent is ready; put -- before the command",
      );
    withFlags(command).action(() =>
      runProgram(context, verdict, () =>
        programs[name](command.opts<ParsedFlags>(), programOf(command)),
      ),
    );
  };
}

/**
 * Returns the wrapped command.
 * @throws UsageError for a value after a boolean flag: `--insecure false` would enable the flag and run `false`
 */
function programOf({ args, parent }: Command): string[] {
  const [first = ""] = args;
  const words = parent?.args ?? [];
  const flag = words[words.lastIndexOf(first) - 1] ?? "";
  if (
    !/^(true|false|yes|no|on|off|0|1)$/i.test(first) ||
    words.includes("--") ||
    !flag.startsWith("--")
  )
    return args;
  const variable = `WEIR_${flag.slice(2).replaceAll("-", "_").toUpperCase()}`;
  throw new UsageError(
    `${flag} takes no value; to turn it off, leave it out or set ${variable}=false`,
  );
}

/** The agent flags that the help of `weir capture` lists. */
const CAPTURE_FLAGS = ["config", "config-text", "service", "port", "upstream", "capture-allow"];

export async function defineCapture() {
  const withFlags = await loadProgramFlags("agent");
  return (
    command: Command,
    context: CliContext,
    verdict: CommandExitStatus,
    programs: ProgramLoader,
  ): void => {
    withFlags(command).action(() =>
      runProgram(context, verdict, () => programs.capture(command.opts<ParsedFlags>())),
    );
    for (const option of command.options)
      option.helpGroup("Options:").hideHelp(!CAPTURE_FLAGS.includes(option.name()));
    command.description(
      `${command.description()}. This command accepts every flag of \`weir agent\`: pass the same settings to both commands`,
    );
  };
}

export function defineClosePorts(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
  programs: ProgramLoader,
): void {
  command
    .argument("<file>", "the agent's --closed-ports-file; a missing file opens all of its ports")
    .action((file: string) => runProgram(context, verdict, () => programs.closePorts(file)));
}

export function defineDemo(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
  programs: ProgramLoader,
): void {
  command.action(() => runProgram(context, verdict, () => programs.demo()));
}

export async function runProgram(
  context: CliContext,
  verdict: CommandExitStatus,
  configure: () => Promise<ConfiguredProgram>,
): Promise<void> {
  // A SIGHUP during the start is applied afterwards, because the file may have changed since it was read.
  const started = Promise.withResolvers<RunningProgram>();
  const reloads = new SerialQueue();
  context.signals.onHangup(() => {
    void reloads.run(async () => reload(context, await started.promise));
  });
  const configured = await configureOrReport(context, verdict, configure);
  if (configured === undefined) return;
  // Handle stop signals before starting, because a script may send one as soon as the addresses are printed.
  const stopped = context.signals.stop(configured.stopSignals);
  const starting = new AbortController();
  void stopped.then(() => starting.abort());
  let running: RunningProgram;
  try {
    running = await configured.start(starting.signal);
  } catch (error) {
    if (!starting.signal.aborted || error !== starting.signal.reason) throw error;
    context.terminal.say("weir: stopped during start-up");
    // Exit with a failure, so that scripts do not treat a command that never ran as successful.
    if (configured.hasCommand) verdict.exitCode = 128 + constants.signals[await stopped];
    return;
  }
  const banner = dropNpxUnlessInNpm(running.lines.join("\n"), context);
  if (configured.hasCommand) context.terminal.say(banner);
  else context.terminal.out(`${banner}\n`);
  started.resolve(running);
  const ending = new AbortController();
  void reportReadiness(context, running.whyNotReady ?? (() => []), ending.signal);
  const end = await Promise.race([stopped, running.ended ?? stopped]);
  ending.abort();
  const [signal, exitCode] = typeof end === "number" ? [undefined, end] : [end, EXIT.ok];
  verdict.exitCode = (await running.stop(signal)) ?? exitCode;
}

/** Loads a program's settings. If they are invalid, prints why, sets the exit code and returns `undefined`. */
export async function configureOrReport(
  { terminal }: CliContext,
  verdict: CommandExitStatus,
  configure: () => Promise<ConfiguredProgram>,
): Promise<ConfiguredProgram | undefined> {
  try {
    const configured = await configure();
    for (const warning of configured.warnings ?? [])
      terminal.say(`weir: ${printable(warning)}`, "warn");
    return configured;
  } catch (error) {
    terminal.say(`weir: ${problemsOf(error)}`, "error");
    verdict.exitCode = EXIT.config;
    return undefined;
  }
}

async function reload({ terminal }: CliContext, running: RunningProgram): Promise<void> {
  if (running.reload === undefined) {
    terminal.say("SIGHUP: nothing to reload; settings are read only at the start");
    return;
  }
  try {
    const { applied, needRestart, failed = [] } = await running.reload();
    const changes = applied.length === 0 ? "" : `; applied: ${applied.join(", ")}`;
    const rest =
      needRestart.length === 0 ? "" : `; not applied until a restart: ${needRestart.join(", ")}`;
    terminal.say(`SIGHUP: reloaded${changes}${rest}`);
    for (const problem of failed)
      terminal.say(`SIGHUP: not applied: ${problemsOf(problem)}`, "warn");
  } catch (error) {
    terminal.say(
      `SIGHUP: not reloaded, the previous files stay in use: ${problemsOf(error)}`,
      "error",
    );
  }
}

/** Formats an error with one line per problem, so that the user can correct all problems at once. */
function problemsOf(error: unknown): string {
  const text = errorMessage(error);
  return text.split("\n").map(printable).join("\n");
}
