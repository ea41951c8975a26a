import type { EventEmitter } from "node:events";
import { Command, CommanderError, Option } from "commander";
import { textWithoutSecrets } from "../../../shared/config/without-secrets.ts";
import { hasErrorCondition } from "../../../shared/core/error-condition.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import { splitSoftwareVersion } from "../../../shared/core/software-version.ts";
import { DEFAULT_SERVER, GENERAL_HELP_GROUP } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT, exitCodeOf, isPermanentStartupError } from "../exit-code.ts";
import { printable } from "../table.ts";
import { addUnusedFlagWarnings } from "../unused-flags/commands.ts";
import { COMMAND_GROUPS, commandsToLoad } from "../verbs.ts";
import type { CommandExitStatus } from "../verdict.ts";
import type { ProgramLoader } from "./programs.ts";

/**
 * @param args without the program's name
 * @returns the exit code
 */
export async function runCli(
  args: readonly string[],
  context: CliContext,
  programs: ProgramLoader,
): Promise<number> {
  const verdict: CommandExitStatus = { exitCode: EXIT.ok };
  const program = newProgram(context);
  let running: Command | undefined;
  program.hook("preAction", (_, command) => {
    running = command;
  });
  try {
    for (const { name, load, findsServer } of commandsToLoad(args)) {
      const command = program.commands.find((one) => one.name() === name);
      if (command === undefined) continue;
      (await load())(command, context, verdict, programs);
      addUnusedFlagWarnings(command, context);
      if (findsServer) command.hook("preAction", (_, action) => findServer(context, action));
    }
    addSynonyms(program);
    if (mayPrintHelp(program, args)) (await import("../help/help.ts")).applyHelpLayout(program);
    await program.parseAsync(args, { from: "user" });
    return verdict.exitCode;
  } catch (error) {
    if (error instanceof CommanderError) return commanderExit(context, error);
    context.terminal.say(`weir: ${formatCliError(error)}`, "error");
    if (running !== undefined) await adviseServer(context, running, error);
    return failureCode(context, args, error);
  }
}

/**
 * Returns the exit code for a failure. Under systemd, a permanent error gets a dedicated code that prevents a restart.
 * RestartPreventExitStatus cannot list the usual codes, because a wrapped command may exit with them too.
 */
function failureCode(
  { systemd }: CliContext,
  [verb = ""]: readonly string[],
  error: unknown,
): number {
  const isProgram = ["server", "agent", "gateway"].includes(verb);
  // Some settings files, such as the alarms file, are read only during the start.
  if (isProgram && hasErrorCondition(error, "INVALID_SETTINGS")) return EXIT.config;
  const isService = isProgram && systemd.notify !== undefined;
  return isService && isPermanentStartupError(error) ? EXIT.permanent : exitCodeOf(error);
}

/** Whether the arguments request help or lack a subcommand. Only then are the help examples loaded. */
function mayPrintHelp(command: Command, args: readonly string[]): boolean {
  if (command.commands.length === 0) return args.some((arg) => /^(--help|-\w*h)$/.test(arg));
  const child = command.commands.find((one) => one.name() === args[0]);
  return child === undefined || mayPrintHelp(child, args.slice(1));
}

async function findServer(context: CliContext, command: Command): Promise<void> {
  const options = command.opts();
  if (options["server"] !== undefined || options["agent"] !== undefined) return;
  const found = await (await import("../local-agents.ts")).announceAgentsServer(context, options);
  if (found !== undefined) command.setOptionValue("server", [found.server]);
}

/**
 * If the default control plane is unreachable, suggests a local agent's control plane. Mutating commands never switch
 * automatically.
 */
async function adviseServer(context: CliContext, command: Command, error: unknown): Promise<void> {
  const isUnreachable = error instanceof MeshError && error.code === "UNREACHABLE";
  if (!isUnreachable || error.detail.info?.["address"] !== DEFAULT_SERVER) return;
  const found = await (await import("../local-agents.ts")).findLocalAgentServer(
    context,
    command.opts(),
  );
  if (found === undefined) return;
  context.terminal.say(
    `the agent at ${found.agent} has another control plane; to use it, add --server ${found.server}`,
  );
}

/** Creates the root command with all subcommand names. Subcommand options are defined on demand. */
function newProgram({ version, terminal }: CliContext): Command {
  const program = new Command("weir")
    .description("Weir is a service mesh: service discovery, load balancing and mutual TLS.")
    .addHelpOption(
      new Option("-h, --help", "show the help for this command").helpGroup(GENERAL_HELP_GROUP),
    )
    .configureOutput({
      writeOut: (text) => terminal.out(text),
      writeErr: (text) => terminal.say(text.trimEnd()),
      // Parser errors quote the rejected argument, which may be a secret.
      outputError: (text, write) => write(textWithoutSecrets(text)),
      getOutHasColors: () => terminal.hasColours,
      getErrHasColors: () => false,
    })
    .showHelpAfterError("(run with --help for usage)")
    .exitOverride();
  for (const [task, verbs] of Object.entries(COMMAND_GROUPS)) {
    program.commandsGroup(`${task}:`);
    for (const { name, description } of verbs)
      program.command(name, { hidden: description === "" }).description(description);
  }
  program.helpCommand(true);
  program.optionsGroup(GENERAL_HELP_GROUP).option("-V, --version", "print the version");
  program.on("option:version", () => {
    terminal.out(`${splitSoftwareVersion(version).version}\n`);
    throw new CommanderError(EXIT.ok, "commander.version", version);
  });
  return program;
}

/**
 * Pairs of equivalent flags, which commands and programs name differently. A command that defines one flag of a pair
 * also accepts the other.
 */
const SYNONYMS = [
  ["--server", "--control-plane"],
  ["--ca", "--control-plane-tls-ca"],
] as const;

function addSynonyms(command: Command): void {
  for (const child of command.commands) addSynonyms(child);
  for (const pair of SYNONYMS) {
    const [own, ...more] = command.options.filter(({ long }) => pair.some((one) => one === long));
    if (own === undefined || more.length > 0) continue;
    const synonym = new Option(`${pair.find((one) => one !== own.long)} <value>`).hideHelp();
    command.addOption(synonym);
    const emitter = command as Command & EventEmitter;
    command.on(`option:${synonym.name()}`, (text) => emitter.emit(`option:${own.name()}`, text));
  }
}

/** Returns the exit code for a Commander error. Prints errors thrown by actions, which Commander does not print. */
function commanderExit({ terminal }: CliContext, error: CommanderError): number {
  if (error.exitCode === EXIT.ok) return EXIT.ok;
  if (error.code === "commander.invalidArgument" && !error.message.startsWith("error:")) {
    terminal.say(`weir: ${error.message}`);
  }
  return EXIT.usage;
}

function formatCliError(error: unknown): string {
  const text = errorMessage(error);
  const code = error instanceof MeshError ? ` (${error.code})` : "";
  // Each settings problem starts on a line indented by two spaces.
  const lines = hasErrorCondition(error, "INVALID_SETTINGS") ? text.split(/\n(?= {2})/) : [text];
  return `${lines.map(printable).join("\n")}${code}`;
}
