import { spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { installKubernetes } from "./programs.ts";

const ENTRY = fileURLToPath(new URL("inside-main.ts", import.meta.url));

/** The namespaces are anonymous, and the kernel kills all their processes when the first process exits. */
const UNSHARE = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];

/** Keeps a shell as process 1 to reap orphaned processes. */
const INIT = ["sh", "-c", '"$@"; exit $?', "init"];

/** The result or error that the scenario's process reports. */
export type ValueOrError<T> = { readonly value: T } | { readonly error: string };

/**
 * Calls a module's export, `(options, say) => Promise<T>`, in a process with its own network, mount and PID namespaces,
 * which `Cluster` requires. The options and the result are passed as JSON.
 */
export async function runInNamespaces<T>(
  moduleUrl: string,
  exportName: string,
  options: unknown,
  say: (line: string) => void,
): Promise<T> {
  if (process.getuid?.() !== 0) throw new Error("the test cluster needs root, for its namespaces");
  // Download the programs first, because the namespace cannot reach a package registry.
  await installKubernetes();
  const call = [process.execPath, ENTRY, moduleUrl, exportName, JSON.stringify(options ?? {})];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", "unshare", ...UNSHARE, ...INIT, ...call], {
    stdio: ["ignore", "ignore", "pipe", "pipe"],
  });
  child.once("error", (error) => say(`install util-linux: ${error.message}`));
  child.stderr?.setEncoding("utf8").on("data", (lines: string) => say(lines.trimEnd()));
  const reported = await text(child.stdio[3] as Readable);
  if (reported === "") throw new Error(`${exportName} ended without a result`);
  const outcome = JSON.parse(reported) as ValueOrError<T>;
  if ("error" in outcome) throw new Error(outcome.error);
  return outcome.value;
}
