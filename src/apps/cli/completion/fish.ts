import { needsServerCompletion, type OptionModel, type SubcommandModel } from "./model.ts";

/** Generates the completion script for fish 3. */
export function fishCompletion(verbs: readonly SubcommandModel[]): string {
  return `# Completion of weir for fish. Load it with: weir completion fish | source
function __weir_ask
    set -l typed (commandline -opc)
    weir __complete -- $typed[2..-1] 2>/dev/null
end
complete -c weir -f
${verbs.flatMap((verb) => linesOf(verb, verbs)).join("\n")}
`;
}

function linesOf(verb: SubcommandModel, verbs: readonly SubcommandModel[]): string[] {
  const when = `complete -c weir -n ${quoted(conditionOf(verb, verbs))}`;
  const subcommands = verb.subcommands.map(
    ({ name, description }) => `${when} -a ${name} -d ${quoted(description)}`,
  );
  const options = verb.options.map((option) => `${when} ${optionOf(option)}`);
  const choices = verb.choices.length === 0 ? [] : [`${when} -a ${quoted(verb.choices.join(" "))}`];
  const asked = needsServerCompletion(verb) ? [`${when} -a '(__weir_ask)'`] : [];
  return [...subcommands, ...options, ...choices, ...asked];
}

function conditionOf(
  { path, subcommands }: SubcommandModel,
  verbs: readonly SubcommandModel[],
): string {
  const seen = (words: string): string => `__fish_seen_subcommand_from ${words}`;
  if (path === "") return "__fish_use_subcommand";
  const words = path.split(" ");
  const isNot = subcommands.map(({ name }) => name);
  if (words.length === 1) isNot.push(...parentsOf(path, verbs));
  const and = words.map(seen);
  return [...and, ...(isNot.length === 0 ? [] : [`not ${seen(isNot.join(" "))}`])].join("; and ");
}

/** Returns the commands that have a subcommand called `name`, to distinguish `config server` from `server`. */
function parentsOf(name: string, verbs: readonly SubcommandModel[]): string[] {
  return verbs
    .filter(({ path, subcommands }) => path !== "" && subcommands.some((sub) => sub.name === name))
    .map(({ path }) => path);
}

function optionOf({ names, description, value, choices }: OptionModel): string {
  const flags = names.map((name) =>
    name.startsWith("--") ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`,
  );
  const after: Readonly<Record<OptionModel["value"], string>> = {
    none: "",
    other: " -x",
    choices: ` -x -a ${quoted(choices.join(" "))}`,
    file: " -r -F",
    folder: " -x -a '(__fish_complete_directories)'",
  };
  return `${flags.join(" ")}${after[value]} -d ${quoted(description)}`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
