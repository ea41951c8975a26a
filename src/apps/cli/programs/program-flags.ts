import type { Command } from "commander";
import { z } from "zod";
import { logShape } from "../../../config/log-fields.ts";
import { settingsOf } from "../../../config/setting.ts";

/** The schemas of each program that has settings. They are loaded on demand, as the programs are. */
export const PROGRAM_SCHEMAS = {
  server: async () => [(await import("../../control-plane/config.ts")).schema],
  agent: async () => (await import("../../agent/config.ts")).SCHEMAS.agent,
  gateway: async () => (await import("../../agent/config.ts")).SCHEMAS.gateway,
  kubernetes: async () => [(await import("../../kubernetes/config.ts")).controllerSchema],
  dev: async () => [(await import("../../dev/config.ts")).devSchema],
} satisfies Record<string, () => Promise<readonly z.ZodType[]>>;

export type ProgramName = keyof typeof PROGRAM_SCHEMAS;

/** @returns what adds the program's flags to a command */
export async function flagsOf(name: ProgramName): Promise<(command: Command) => Command> {
  const schemas = await PROGRAM_SCHEMAS[name]();
  return (command) => {
    command.option(
      "--config <file>",
      `read ${name === "dev" ? "the agent's " : ""}settings from this YAML file`,
    );
    if (name === "agent" || name === "gateway")
      command.option(
        "--config-text <yaml>",
        "settings as inline YAML instead of a --config file, for example in a container",
      );
    return schemas.reduce(withFlags, command);
  };
}

/** Adds the flags of every program that runs until it is stopped. */
export function withLogFlags(command: Command): Command {
  return withFlags(command, z.object(logShape));
}

function withFlags(command: Command, schema: z.ZodType): Command {
  for (const { flag, value, help, default: shown, kind, isRepeatable } of settingsOf(schema)) {
    if (flag === "") continue;
    const text = shown === "" ? help : `${help} (default: ${shown})`;
    if (isRepeatable)
      command.option(`${flag} ${value}`, text, (one, former: string[] = []) => [...former, one]);
    else if (kind === "list")
      command.option(`${flag} ${value}`, text, (one, former?: string) =>
        former ? `${former},${one}` : one,
      );
    else command.option(`${flag} ${value}`.trim(), text);
    if (value === "" && shown !== "") command.option(`--no-${flag.slice(2)}`, "the opposite");
  }
  return command;
}
