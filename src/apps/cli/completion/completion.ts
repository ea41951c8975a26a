import { Argument, type Command } from "commander";
import { invariant } from "../../../shared/core/invariant.ts";
import type { CliContext } from "../context.ts";
import { printable } from "../table.ts";
import { bashCompletion } from "./bash.ts";
import { completionCandidates } from "./candidates.ts";
import { fishCompletion } from "./fish.ts";
import { completionModel, type SubcommandModel } from "./model.ts";
import { zshCompletion } from "./zsh.ts";

const SHELLS = { bash: bashCompletion, zsh: zshCompletion, fish: fishCompletion } as const;

type Shell = keyof typeof SHELLS;

/** Names with other characters could be split or executed by the shell, so they are not offered. */
const ONE_WORD = /^[A-Za-z0-9._:@/-]+$/;

export function defineCompletion(command: Command, { terminal }: CliContext): void {
  command
    .addArgument(
      new Argument("<shell>", "shell for which to print the completion script").choices(
        Object.keys(SHELLS),
      ),
    )
    .action((shell: Shell) => {
      const generate: (verbs: readonly SubcommandModel[]) => string = SHELLS[shell];
      terminal.out(generate(completionModel(programOf(command))));
    });
}

/** Defines the hidden subcommand that completion scripts call to list service and instance names. */
export function defineCompleteCommand(command: Command, context: CliContext): void {
  command.argument("[words...]").action(async (words: readonly string[]) => {
    const names = await completionCandidates(programOf(command), context, words);
    for (const name of names) {
      if (ONE_WORD.test(name)) context.terminal.out(`${printable(name)}\n`);
    }
  });
}

function programOf({ parent }: Command): Command {
  invariant(parent !== null, "a verb belongs to the program");
  return parent;
}
