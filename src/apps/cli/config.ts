import type { Command } from "commander";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import { addOutputOption } from "./connection.ts";
import type { CliContext } from "./context.ts";
import { printJson } from "./output.ts";
import { loadProgramFlags } from "./programs/program-flags.ts";
import {
  type ConfiguredProgram,
  configureOrReport,
  type EffectiveSetting,
  type ParsedFlags,
  type ProgramLoader,
} from "./programs/programs.ts";
import type { UnitSettings } from "./systemd/systemd.ts";
import { type Column, formatTable, printable } from "./table.ts";
import type { CommandExitStatus } from "./verdict.ts";

const COLUMNS: readonly Column<EffectiveSetting>[] = [
  { title: "SETTING", text: ({ name }) => name },
  { title: "VALUE", text: ({ value, text = value }) => text },
  { title: "SOURCE", text: ({ source }) => source },
];

const NAMES = ["server", "agent", "gateway", "kubernetes"] as const;

/** Variables that configure CLI commands rather than servers or agents. Operators often set them in their shell. */
const COMMAND_VARIABLES: readonly string[] = ["WEIR_IDENTITY", "WEIR_SERVER"];

/** Returns the settings of the program's systemd unit, unless the user passed flags or WEIR_ variables. */
async function unitToShow(
  { env, systemd, terminal }: CliContext,
  name: string,
  flags: ParsedFlags,
): Promise<UnitSettings | undefined> {
  const hasVariables = Object.keys(env).some(
    (one) => one.startsWith("WEIR_") && !COMMAND_VARIABLES.includes(one),
  );
  if (hasVariables || Object.keys(flags).length > 0) return undefined;
  const unit = `weir-${name}.service`;
  try {
    const settings = await systemd.unitSettings(unit);
    if (settings) terminal.say(`these are the settings of ${unit}`);
    return settings;
  } catch (error) {
    terminal.say(`these are not the settings of ${unit}: ${printable(errorMessage(error))}`);
    return undefined;
  }
}

export async function defineConfig() {
  const all = await Promise.all(
    NAMES.map(async (name) => [name, await loadProgramFlags(name)] as const),
  );
  return (
    config: Command,
    context: CliContext,
    verdict: CommandExitStatus,
    programs: ProgramLoader,
  ): void => {
    for (const [name, withFlags] of all) {
      const command = withFlags(
        config.command(name).description(`print the effective settings of \`weir ${name}\``),
      );
      addOutputOption(command).action(async ({ output }: ParsedFlags) => {
        const configured = await configureOrReport(context, verdict, () =>
          configure(context, programs, name, command),
        );
        if (configured === undefined) return;
        const { settings } = configured;
        if (output === "json") printJson(context, { settings });
        else {
          context.terminal.out(formatTable(COLUMNS, settings, context.terminal.hasColours));
          context.terminal.say(
            "ports, and files that these settings name, are checked only at the start",
          );
        }
      });
    }
  };
}

async function configure(
  context: CliContext,
  programs: ProgramLoader,
  name: (typeof NAMES)[number],
  command: Command,
): Promise<ConfiguredProgram> {
  const flags = (): ParsedFlags => {
    const { output: _format, ...settings } = command.opts<ParsedFlags>();
    return settings;
  };
  const unit = await unitToShow(context, name, flags());
  if (unit === undefined) return programs[name](flags(), []);
  command.parseOptions(unit.command.slice(unit.command.indexOf(name) + 1));
  return programs.withEnvironment(unit.env)[name](flags(), []);
}
