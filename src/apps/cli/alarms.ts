import type { Command } from "commander";
import type { SendResult } from "../control-plane/alarms/alarm-channel.ts";
import type { CliContext } from "./context.ts";
import { EXIT } from "./exit-code.ts";
import { printable } from "./table.ts";
import type { CommandExitStatus } from "./verdict.ts";

export function defineAlarms(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  command
    .command("test")
    .description("send a test message to each notification channel in an alarms file")
    .argument("<file>", "alarms file, as passed to `weir server --alarms`")
    .option(
      "--cluster <name>",
      "cluster name to show in the message (default: WEIR_CLUSTER, or weir)",
    )
    .action(async (path: string, options: { cluster?: string }) => {
      const cluster = options.cluster || context.env["WEIR_CLUSTER"] || "weir";
      const results = await context.testAlarms(path, cluster);
      if (results.size === 0) {
        context.terminal.say(`${path} names no channel, such as webhook or email`);
        verdict.exitCode = EXIT.failed;
      }
      for (const [name, result] of results) {
        context.terminal.out(`${name}: ${printable(inWords(result))}\n`);
        if (!result.isSent) verdict.exitCode = EXIT.failed;
      }
    });
}

function inWords(result: SendResult): string {
  if (!result.isSent) return `FAILED: ${result.problem}`;
  return result.response ? `sent: the response was ${result.response}` : "sent";
}
