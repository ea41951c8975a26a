import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { repositoryFile } from "../docs/text-fences.ts";
import { runProgramIn } from "./npm.ts";

/**
 * Builds this package into `folder/node_modules`, so that programs below `folder` can import `weir-mesh`.
 * This is faster than packing and installing it, which has its own test.
 *
 * @returns the folder of its commands.
 */
export async function buildPackageInto(folder: string): Promise<string> {
  const modules = join(folder, "node_modules");
  const home = join(modules, "weir-mesh");
  mkdirSync(join(home, "scripts"), { recursive: true });
  await runProgramIn(folder, process.execPath, [
    repositoryFile("scripts/build.mjs"),
    join(home, "dist"),
  ]);
  for (const path of ["package.json", "scripts/weir.mjs", "scripts/node-version.mjs"]) {
    cpSync(repositoryFile(path), join(home, path));
  }
  const installed = repositoryFile("node_modules");
  symlinkSync(installed, join(home, "node_modules"));
  // Share a single copy of @grpc with the package, as a package manager would.
  symlinkSync(join(installed, "@grpc"), join(modules, "@grpc"));
  const commands = join(modules, ".bin");
  mkdirSync(commands);
  symlinkSync(join(home, "scripts", "weir.mjs"), join(commands, "weir"));
  return commands;
}
