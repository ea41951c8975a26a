import { execFileSync } from "node:child_process";
import { mkdtempSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureProgramBundle } from "../test/support/programs/built-program.ts";
import { pathOf } from "./processes.ts";

/** Builds the package as `npm pack` does. @returns a folder that the caller removes. */
export function builtPackage(): string {
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-package-"));
  execFileSync(process.execPath, [pathOf("../scripts/build.mjs"), join(folder, "dist")]);
  for (const name of ["package.json", "node_modules"])
    symlinkSync(pathOf(`../${name}`), join(folder, name));
  return folder;
}

/** Like `builtPackage`, but much faster, because it leaves out the library. */
export function builtCommand(): string {
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-package-"));
  symlinkSync(join(ensureProgramBundle(), "../../.."), join(folder, "dist"));
  return folder;
}
