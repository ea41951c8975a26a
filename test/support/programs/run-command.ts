import { type ExecFileOptions, execFile } from "node:child_process";

export interface CommandOptions extends Pick<ExecFileOptions, "cwd" | "env" | "timeout"> {
  /** The command's standard input. Default: empty. */
  readonly input?: string;
}

/** The end of a failed command's output, which keeps a build log out of the error. */
const QUOTED_LINES = 60;

/**
 * Runs a command to its end. No fixture owns it, so a daemon that it starts keeps running.
 * @returns the standard output @throws Error with both outputs if the command fails
 */
export function runCommand(
  program: string,
  args: readonly string[],
  { input = "", ...options }: CommandOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const settings = { ...options, maxBuffer: Number.POSITIVE_INFINITY };
    const child = execFile(program, args, settings, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const command = [program, ...args].map((word) => word.replace(/\n.*/s, " ...")).join(" ");
      const output = `${stdout}${stderr}`.trim().split("\n").slice(-QUOTED_LINES).join("\n");
      const message = `${command} ended with ${error.signal ?? error.code}:\n${output}`;
      reject(new Error(message, { cause: error }));
    });
    // A command that ends early does not read its input.
    child.stdin?.on("error", () => undefined).end(input);
  });
}
