import type { Argument, Command, Option } from "commander";

/** The kind of value that follows an option. Shells cannot complete `other`. */
export type OptionValueKind = "none" | "choices" | "file" | "folder" | "other";

export interface OptionModel {
  /** The long and short flag, such as `--output` and `-o`. */
  readonly names: readonly string[];
  readonly description: string;
  readonly value: OptionValueKind;
  readonly choices: readonly string[];
}

export interface SubcommandModel {
  /** The subcommand's words, such as `drain` or `config agent`; `""` for the root command. */
  readonly path: string;
  readonly subcommands: readonly { readonly name: string; readonly description: string }[];
  readonly options: readonly OptionModel[];
  /** The kind of each positional argument; only services and instances can be completed. */
  readonly operands: readonly ("service" | "instance" | "other")[];
  /** The allowed values of the first argument; empty when any value is allowed. */
  readonly choices: readonly string[];
}

/** Describes the command line for completion scripts, from the definitions that also parse it. */
export function completionModel(program: Command): SubcommandModel[] {
  return verbsBelow(program, "");
}

function verbsBelow(command: Command, path: string): SubcommandModel[] {
  const help = command.createHelp();
  const subcommands = help.visibleCommands(command);
  const below = command.commands.filter((sub) => subcommands.includes(sub));
  const verb: SubcommandModel = {
    path,
    subcommands: subcommands.map((sub) => ({ name: sub.name(), description: sub.description() })),
    options: help.visibleOptions(command).map(optionModel),
    operands: command.registeredArguments.map(operandOf),
    choices: command.registeredArguments[0]?.argChoices ?? [],
  };
  const nested = below.flatMap((sub) => verbsBelow(sub, `${path} ${sub.name()}`.trim()));
  return [verb, ...nested];
}

function optionModel(option: Option): OptionModel {
  const names = [option.long, option.short].filter((name): name is string => name != null);
  const choices = option.argChoices ?? [];
  return { names, description: option.description, value: valueKind(option), choices };
}

/** Classifies an option's value. An optional value, as in `--wait`, counts as none and is not completed. */
function valueKind({ required, flags, argChoices }: Option): OptionValueKind {
  if (!required) return "none";
  if (argChoices !== undefined) return "choices";
  if (flags.includes("<file>")) return "file";
  return flags.includes("<dir>") ? "folder" : "other";
}

function operandOf(argument: Argument): SubcommandModel["operands"][number] {
  const name = argument.name();
  return name === "service" || name === "instance" ? name : "other";
}

export function distinctOptions(verbs: readonly SubcommandModel[]): OptionModel[] {
  const byName = new Map<string, OptionModel>();
  for (const { options } of verbs) {
    for (const option of options) byName.set(option.names[0] ?? "", option);
  }
  return [...byName.values()];
}

export function takesValue({ value }: OptionModel): boolean {
  return value !== "none";
}

export function optionNames(options: readonly OptionModel[]): string[] {
  return options.flatMap(({ names }) => [...names]);
}

export function needsServerCompletion({ operands }: SubcommandModel): boolean {
  return operands.some((operand) => operand !== "other");
}
