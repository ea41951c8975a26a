import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { MeshError } from "../../../../shared/core/mesh-error.ts";

const TIMEOUT_MS = 20_000;

/** Prefers an absolute path, because /usr/sbin is not in the PATH of ordinary users. */
function systemProgram(name: string): string {
  return existsSync(`/usr/sbin/${name}`) ? `/usr/sbin/${name}` : name;
}

/**
 * @param explain turns the program's complaint into the error's message
 * @returns the program's output
 * @throws MeshError if the program fails
 */
export function runNetworkProgram(
  program: "ip" | "nft",
  args: readonly string[],
  input: string | undefined,
  explain: (why: string) => string,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { timeout: TIMEOUT_MS };
    const child = execFile(systemProgram(program), args, options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const why = stderr.trim().split("\n")[0] || error.message;
      reject(new MeshError("INVALID_ARGUMENT", explain(`${program}: ${why}`)));
    });
    child.stdin?.on("error", () => undefined).end(input);
  });
}
