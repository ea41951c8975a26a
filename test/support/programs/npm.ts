import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { runCommand } from "./run-command.ts";

/** Variables that npm sets for its scripts, and that would confuse an npm started by a test. */
const OF_THE_OUTER_NPM =
  /^(npm_(package|lifecycle|command|execpath|node_execpath|config_local_prefix)|INIT_CWD)/;

/** Returns the environment of a user's terminal, with this test's Node on PATH. */
export function terminalEnvironment(more: Record<string, string> = {}): Record<string, string> {
  const inherited = Object.entries(process.env).filter(
    (entry): entry is [string, string] =>
      entry[1] !== undefined && !OF_THE_OUTER_NPM.test(entry[0]),
  );
  const PATH = `${dirname(process.execPath)}:${process.env["PATH"] ?? ""}`;
  // Omit the compile cache, which would keep an entry for every file of every temporary installation.
  const { NODE_COMPILE_CACHE: _, ...kept } = Object.fromEntries(inherited);
  return { ...kept, PATH, ...more };
}

/** Runs a program to completion. @returns standard output. @throws Error with standard output and error */
export function runProgramIn(
  cwd: string,
  command: string,
  args: readonly string[],
  env = terminalEnvironment(),
): Promise<string> {
  return runCommand(command, args, { cwd, env });
}

/** Installs a package of the registry into `folder`. @returns the package's own folder */
export async function installNpmPackage(
  folder: string,
  name: string,
  version: string,
): Promise<string> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const flags = ["--prefix", folder, "--no-audit", "--no-fund", "--loglevel=error"];
  await runProgramIn(folder, "npm", ["install", ...flags, `${name}@${version}`]);
  return join(folder, "node_modules", name);
}
