import { type Command, Option } from "commander";
import { z } from "zod";
import { logShape } from "../../../shared/config/log-fields.ts";
import { type DeclaredSetting, settingsOf } from "../../../shared/config/setting.ts";
import { GENERAL_HELP_GROUP } from "../connection.ts";
import { COMMON_GROUP, groupSettings, INTERNAL_GROUP } from "../help/setting-groups.ts";

/** The settings schemas of each program, imported on demand. */
export const PROGRAM_SCHEMAS = {
  server: async () => [(await import("../../control-plane/config.ts")).schema],
  agent: async () => (await import("../../agent/config.ts")).SETTINGS_SCHEMAS.agent,
  gateway: async () => (await import("../../agent/config.ts")).SETTINGS_SCHEMAS.gateway,
  kubernetes: async () => [(await import("../../kubernetes/config.ts")).controllerSchema],
  dev: async () => [(await import("../../dev/config.ts")).devSchema],
} satisfies Record<string, () => Promise<readonly z.ZodType[]>>;

export type ProgramName = keyof typeof PROGRAM_SCHEMAS;

/** @returns a function that adds the program's flags to a command */
export async function loadProgramFlags(name: ProgramName): Promise<(command: Command) => Command> {
  const schemas = await PROGRAM_SCHEMAS[name]();
  return (command) => {
    for (const [title, settings] of groupSettings(name, schemas.flatMap(settingsOf))) {
      const options = settings.flatMap(optionsOf);
      if (title === COMMON_GROUP) options.push(...configOptions(name));
      for (const option of options)
        command.addOption(option.helpGroup(`${title} options:`).hideHelp(title === INTERNAL_GROUP));
    }
    return command;
  };
}

export function addLogFlags(command: Command): Command {
  for (const option of settingsOf(z.object(logShape)).flatMap(optionsOf))
    command.addOption(option.helpGroup(GENERAL_HELP_GROUP));
  return command;
}

function configOptions(name: ProgramName): Option[] {
  const file = new Option(
    "--config <file>",
    `read ${name === "dev" ? "the agent's " : ""}settings from this YAML file`,
  );
  const text = new Option(
    "--config-text <yaml>",
    "settings as inline YAML instead of a --config file, for example in a container",
  );
  return name === "agent" || name === "gateway" ? [file, text] : [file];
}

function optionsOf(setting: DeclaredSetting): Option[] {
  const { flag, value, help, default: shown, kind, isRepeatable } = setting;
  if (flag === "") return [];
  const text = shown === "" ? help : `${help} (default: ${shown})`;
  const option = new Option(`${flag} ${value}`.trim(), text);
  if (isRepeatable) option.argParser((one, former: string[] = []) => [...former, one]);
  else if (kind === "list")
    option.argParser((one, former?: string) => (former ? `${former},${one}` : one));
  if (value !== "" || shown === "") return [option];
  // Build the help of the `--no-` flag by prefixing "do not" to the first clause, which starts with a verb.
  const [action] = help.split(/[.,;] /);
  return [option, new Option(`--no-${flag.slice(2)}`, `do not ${action}`)];
}
