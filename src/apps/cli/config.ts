import type { Command } from "commander";
import { withOutput } from "./connection.ts";
import type { CliContext } from "./context.ts";
import { printJson } from "./output.ts";
import { flagsOf } from "./programs/program-flags.ts";
import { type Flags, type Programs, readSettings, type Setting } from "./programs/programs.ts";
import { type Column, table } from "./table.ts";
import type { Verdict } from "./verdict.ts";

const COLUMNS: readonly Column<Setting>[] = [
  { title: "SETTING", text: ({ name }) => name },
  { title: "VALUE", text: ({ value, text = value }) => text },
  { title: "SOURCE", text: ({ source }) => source },
];

const NAMES = ["server", "agent", "gateway", "kubernetes"] as const;

/** `weir config PROGRAM [flags]`: the effective settings, and where each comes from. */
export async function defineConfig() {
  const all = await Promise.all(NAMES.map(async (name) => [name, await flagsOf(name)] as const));
  return (config: Command, context: CliContext, verdict: Verdict, programs: Programs): void => {
    for (const [name, withFlags] of all) {
      const command = withFlags(
        config.command(name).description(`print the effective settings of \`weir ${name}\``),
      );
      withOutput(command).action(async ({ output, ...flags }: Flags) => {
        const configured = await readSettings(context, verdict, () => programs[name](flags, []));
        if (configured === undefined) return;
        const { settings } = configured;
        if (output === "json") printJson(context, { settings });
        else {
          context.terminal.out(table(COLUMNS, settings, context.terminal.hasColours));
          context.terminal.say(
            "ports, and files that these settings name, are checked only at the start",
          );
        }
      });
    }
  };
}
