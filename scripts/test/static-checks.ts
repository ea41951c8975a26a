import { spawn } from "node:child_process";
import { constants, setPriority } from "node:os";
import { join } from "node:path";

const CHECK = join(import.meta.dirname, "../check.mjs");

export interface CheckResult {
  readonly isGood: boolean;
  readonly report: string;
}

/**
 * Runs the static checks at the lowest priority, so that they use only the CPU time that tests leave idle. They depend on no timer,
 * so waiting for the CPU cannot change their result.
 */
export function runStaticChecksWhenIdle(signal: AbortSignal): Promise<CheckResult> {
  const child = spawn(process.execPath, [CHECK, "--static"], {
    stdio: ["ignore", "pipe", "pipe"],
    signal,
  });
  if (child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_LOW);
  let report = "";
  const add = (text: string): void => {
    report += text;
  };
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", add);
  child.on("error", ({ message }) => add(`${message}\n`));
  return new Promise((resolve) =>
    child.on("close", (code) => resolve({ isGood: code === 0, report })),
  );
}
