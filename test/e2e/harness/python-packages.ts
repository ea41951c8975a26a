import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { runCommand } from "../../support/programs/run-command.ts";

/**
 * Installs Python packages into `folder`, unless a working installation exists.
 * @param packages pinned versions, including transitive dependencies.
 * @param check Python code that imports the packages.
 * @param interpreter the Python that will run the packages. It needs no pip of its own.
 * @returns the command that starts Python with these packages.
 * @throws Error when python3 or its pip is missing, or the package index cannot be reached.
 */
export async function ensurePythonPackages(
  folder: string,
  packages: readonly string[],
  check: string,
  interpreter?: string,
): Promise<readonly string[]> {
  const python = ["env", `PYTHONPATH=${folder}`, interpreter ?? "python3"];
  // Cached packages may be broken after a Python upgrade.
  if (existsSync(folder))
    await runCommand("env", [...python.slice(1), "-c", check]).catch(() => remove(folder));
  if (!existsSync(folder)) await install(folder, packages, interpreter);
  return python;
}

/** Installs into a temporary folder first, because runs may install concurrently or be interrupted. */
async function install(
  folder: string,
  packages: readonly string[],
  interpreter?: string,
): Promise<void> {
  await mkdir(dirname(folder), { recursive: true, mode: 0o700 });
  const unfinished = await mkdtemp(join(dirname(folder), "unfinished-"));
  const other = interpreter === undefined ? [] : ["--python", interpreter];
  const pip = ["-m", "pip", ...other, "install", "--quiet", "--only-binary", ":all:", "--no-deps"];
  await runCommand("python3", [...pip, "--target", unfinished, ...packages]);
  try {
    await rename(unfinished, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
    // A concurrent run finished first, and may already be using its installation.
    await remove(unfinished);
  }
}

function remove(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true });
}
