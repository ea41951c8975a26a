import { Command } from "commander";
import { vi } from "vitest";
import { FakeCli } from "./fake-cli.ts";

/** The parser of `weir` with every command defined, as `weir completion --help` builds it. */
export async function fullCommandParser(): Promise<Command> {
  const parse = vi.spyOn(Command.prototype, "parseAsync").mockReturnThis();
  try {
    await new FakeCli().run("completion --help");
    return parse.mock.contexts[0] as Command;
  } finally {
    parse.mockRestore();
  }
}

/** A command, followed by its visible subcommands at every depth. */
export function commandTree(command: Command): Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return [command, ...command.commands.filter((one) => visible.includes(one)).flatMap(commandTree)];
}
