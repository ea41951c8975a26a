import { type Command, Option } from "commander";
import { splitSoftwareVersion } from "../../shared/core/software-version.ts";
import type { CliContext } from "./context.ts";
import { printJson } from "./output.ts";

export function defineVersion(command: Command, context: CliContext): void {
  command
    .addOption(
      new Option("-o, --output <format>", "output format")
        .choices(["table", "json"])
        .default("table"),
    )
    .action(async ({ output }: { readonly output: string }) => {
      const { terminal } = context;
      const { version } = splitSoftwareVersion(context.version);
      const commit = await context.commit();
      if (output === "json") printJson(context, { version, commit, node: process.version });
      else terminal.out(`weir ${version} (Node ${process.version}) commit ${commit}\n`);
    });
}
