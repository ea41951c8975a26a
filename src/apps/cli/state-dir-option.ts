import { Option } from "commander";
import { DEFAULT_STATE_DIR, NO_STATE_DIR } from "../../shared/core/trust.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";

/** The option of a command that prepares a state directory. Its default is the one of a plain `weir server`. */
export function stateDirOption(help: string): Option {
  const defaults = `(env: WEIR_STATE_DIR, default: ${DEFAULT_STATE_DIR})`;
  return new Option("--state-dir <dir>", `${help} ${defaults}`);
}

/** @throws UsageError */
export function stateDirOf({ env }: CliContext, options: { readonly stateDir?: string }): string {
  const stateDir = options.stateDir ?? (env["WEIR_STATE_DIR"] || DEFAULT_STATE_DIR);
  if (stateDir !== NO_STATE_DIR) return stateDir;
  throw new UsageError(
    `a server with --state-dir ${NO_STATE_DIR} reads no files; name a directory with --state-dir`,
  );
}
