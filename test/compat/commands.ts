import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { ROOT } from "./snapshot.ts";

/**
 * Lists all CLI commands, arguments and flags. Runs `weir completion`, which defines them all, with a hook that prints
 * them instead.
 */
export function commandLines(): string[] {
  const hook = new URL("print-commands.ts", import.meta.url).href;
  const args = ["--import", hook, join(ROOT, "src/apps/cli/main.ts"), "completion", "bash"];
  return execFileSync(process.execPath, args, { encoding: "utf8", env: {} }).trimEnd().split("\n");
}
