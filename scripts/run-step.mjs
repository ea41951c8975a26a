/** Runs one command of a check and keeps its output, which is shown only after a failure. */
import { spawn } from "node:child_process";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** Puts the project's tools first, also when a script runs without npm. */
export const environment = {
  ...process.env,
  PATH: [join(root, "node_modules", ".bin"), process.env.PATH ?? ""].join(delimiter),
};

/**
 * Runs a command to its end.
 *
 * @returns its exit code (1 when it could not start or was killed), standard output, and both streams together.
 */
export function runCommand(command, args, { signal } = {}) {
  return new Promise((resolve) => {
    const child = spawn(command, args, {
      cwd: root,
      env: environment,
      signal,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let stdout = "";
    let everything = "";
    child.stdout.setEncoding("utf8").on("data", (text) => {
      stdout += text;
      everything += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text) => {
      everything += text;
    });
    child.on("error", (error) => {
      resolve({ code: 1, stdout, everything: `cannot start ${command}: ${error.message}\n` });
    });
    child.on("close", (code) => resolve({ code: code ?? 1, stdout, everything }));
  });
}
