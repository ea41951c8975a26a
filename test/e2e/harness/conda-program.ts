import { existsSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { runCommand } from "../../support/programs/run-command.ts";

/**
 * Installs a program from conda-forge, and caches it for later runs.
 * @returns the program's path
 * @throws Error with installation instructions
 */
export async function installCondaProgram(
  name: string,
  version: string,
  command = name,
): Promise<string> {
  const folder = join(tmpdir(), `weir-${name}-${version}-${userInfo().uid}`);
  const program = join(folder, "bin", command);
  if (existsSync(program)) return program;
  const create = ["create", "--yes", "--quiet", "--prefix", folder, "--channel", "conda-forge"];
  await runCommand("micromamba", [...create, `${name}=${version}`]).catch((cause: unknown) => {
    throw new Error(`install micromamba, which gets ${name} from conda-forge`, { cause });
  });
  return program;
}
