import { type Command, Option } from "commander";
import type { CliContext } from "./context.ts";
import { printJson } from "./output.ts";
import {
  withAgentFlags,
  withGatewayFlags,
  withKubernetesFlags,
  withServerFlags,
} from "./programs/program-flags.ts";
import {
  type Configured,
  type Flags,
  type Programs,
  readSettings,
  type Setting,
} from "./programs/programs.ts";
import { type Column, table } from "./table.ts";
import type { Verdict } from "./verdict.ts";

const COLUMNS: readonly Column<Setting>[] = [
  { title: "SETTING", text: ({ name }) => name },
  { title: "VALUE", text: ({ value }) => value },
  { title: "SOURCE", text: ({ source }) => source },
];

/** `weir config PROGRAM [flags]`: the effective settings, and where each comes from. */
export function defineConfig(
  config: Command,
  context: CliContext,
  verdict: Verdict,
  programs: Programs,
): void {
  const add = (command: Command, configure: (flags: Flags) => Promise<Configured>): void => {
    command
      .addOption(
        new Option("-o, --output <format>", "table for people, json for programs")
          .choices(["table", "json"])
          .default("table"),
      )
      .action(async ({ output, ...flags }: Flags) => {
        const configured = await readSettings(context, verdict, () => configure(flags));
        if (configured === undefined) return;
        const { settings } = configured;
        if (output === "json") printJson(context, { settings });
        else context.terminal.out(table(COLUMNS, settings, context.terminal.hasColours));
      });
  };
  add(withServerFlags(config.command("server").description("of `weir server`")), (flags) =>
    programs.server(flags),
  );
  add(withAgentFlags(config.command("agent").description("of `weir agent`")), (flags) =>
    programs.agent(flags, []),
  );
  add(withGatewayFlags(config.command("gateway").description("of `weir gateway`")), (flags) =>
    programs.gateway(flags),
  );
  add(
    withKubernetesFlags(config.command("kubernetes").description("of `weir kubernetes`")),
    (flags) => programs.kubernetes(flags),
  );
}
