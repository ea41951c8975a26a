import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { REPOSITORY_ROOT } from "./snapshot.ts";

/**
 * Lists all CLI commands, arguments and flags. Runs `weir completion`, which defines them all, with a hook that prints
 * them instead.
 */
export function describeCliCommands(): string[] {
  const hook = new URL("print-commands.ts", import.meta.url).href;
  const args = [
    "--import",
    hook,
    join(REPOSITORY_ROOT, "src/apps/cli/main.ts"),
    "completion",
    "bash",
  ];
  return execFileSync(process.execPath, args, { encoding: "utf8", env: {} }).trimEnd().split("\n");
}
