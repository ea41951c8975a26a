import type { SpawnOptions } from "node:child_process";
import { RunningProcess } from "../../support/harness/running-process.ts";

/** Ends a command that hangs. A build of Weir's image is the longest one. */
const COMMAND_LIMIT_S = 600;

/** @returns the standard output @throws Error with the output if a command fails */
export async function runScript(script: string, options: SpawnOptions = {}): Promise<string> {
  const shell = new RunningProcess(
    "timeout",
    [`${COMMAND_LIMIT_S}`, "bash", "-o", "pipefail", "-ec", script],
    options,
  );
  const exit = await shell.exited;
  if (exit !== 0) throw new Error(`${script}\nended with ${exit}: ${shell.stdout}${shell.stderr}`);
  return shell.stdout.trim();
}
