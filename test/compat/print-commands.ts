/** A preload hook that makes `weir` print its command definitions instead of running. See commands.ts. */
import { type Argument, Command, type Option } from "commander";

function* linesOf(command: Command, path: string): Generator<string> {
  yield path;
  for (const alias of command.aliases()) yield `${path}: alias ${alias}`;
  const { registeredArguments: all, options } = command;
  for (const [i, argument] of all.entries())
    yield* argumentLines(argument, `${path} argument ${i + 1}`);
  for (const option of options) yield* optionLines(option, `${path} ${option.long}`);
  // List all required arguments and flags on one line, so that adding one shows as a breaking change.
  const mandatory = [
    `${all.filter(({ required }) => required).length} arguments`,
    ...options.filter(({ mandatory }) => mandatory).map(({ long }) => long),
  ];
  yield `${path}: needs ${mandatory.join(", ")}`;
  for (const child of command.commands) {
    if (!child.name().startsWith("__")) yield* linesOf(child, `${path} ${child.name()}`);
  }
}

function* argumentLines(argument: Argument, path: string): Generator<string> {
  yield path;
  if (argument.variadic) yield `${path}: repeats`;
  for (const choice of argument.argChoices ?? []) yield `${path}: accepts ${choice}`;
}

function* optionLines(option: Option, path: string): Generator<string> {
  if (option.required || option.optional) yield `${path} VALUE`;
  if (!option.required) yield path;
  if (option.short !== undefined) yield `${path}: alias ${option.short}`;
  if (option.defaultValue !== undefined)
    yield `${path}: default ${JSON.stringify(option.defaultValue)}`;
  for (const choice of option.argChoices ?? []) yield `${path}: accepts ${choice}`;
}

Command.prototype.parseAsync = async function (this: Command) {
  process.stdout.write(`${[...linesOf(this, "weir")].join("\n")}\n`);
  return this;
};
