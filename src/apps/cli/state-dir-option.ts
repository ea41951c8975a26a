import { Option } from "commander";
import { DEFAULT_STATE_DIR, NO_STATE_DIR } from "../../shared/core/trust.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";

/**
 * The option of a command that prepares a state directory. It has no default, because a server's default depends on the
 * server's own flags, and a server that looked elsewhere would start empty and unsecured.
 */
export function stateDirOption(help: string): Option {
  return new Option("--state-dir <dir>", `${help} (env: WEIR_STATE_DIR)`);
}

/** A replica of `weir init --cluster` always has the same default. @throws UsageError */
export function stateDirOf(
  { env }: CliContext,
  options: { readonly stateDir?: string; readonly cluster?: string | true },
): string {
  const standard = options.cluster ? DEFAULT_STATE_DIR : undefined;
  const stateDir = options.stateDir ?? (env["WEIR_STATE_DIR"] || standard);
  if (stateDir === undefined)
    throw new UsageError("give --state-dir, and start the server with the same --state-dir");
  if (stateDir !== NO_STATE_DIR) return stateDir;
  throw new UsageError(
    `a server with --state-dir ${NO_STATE_DIR} reads no files; name a directory with --state-dir`,
  );
}
