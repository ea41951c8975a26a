import { execFile } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";
import { readTextFile } from "../../../../shared/files/text-file.ts";
import type { ComposeHost } from "../compose-host.ts";

/** Ends a call to an engine that hangs, and bounds the memory for its output. */
const DOCKER_LIMITS = { timeout: 60_000, maxBuffer: 16 * 2 ** 20 };

export function createComposeHost(
  workingFolder: string,
  env: Readonly<Record<string, string | undefined>>,
): ComposeHost {
  return {
    workingFolder,
    docker: (args) =>
      new Promise((resolve) => {
        const options = { ...DOCKER_LIMITS, cwd: workingFolder, env };
        execFile("docker", args, options, (error, stdout, stderr) => {
          const failure = error?.code === "ENOENT" ? "docker is not on the PATH" : error?.message;
          resolve({ isOk: error === null, stdout, stderr: stderr || (failure ?? "") });
        }).stdin?.end();
      }),
    exists: existsSync,
    readOptional(path) {
      try {
        return readTextFile(path);
      } catch {
        return "";
      }
    },
    createFile(path, text) {
      try {
        writeFileSync(path, text, { flag: "wx" });
      } catch (error) {
        throw new MeshError("INVALID_ARGUMENT", `cannot create ${path}: ${errorMessage(error)}`);
      }
    },
  };
}
