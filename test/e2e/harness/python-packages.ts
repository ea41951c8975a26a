import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

/**
 * Installs packages into a folder of their own, unless they are there and work.
 *
 * @param packages with exact versions, those included that others need.
 * @param check a program that imports them.
 * @returns how to start a Python that finds them.
 * @throws Error when python3 or its pip is missing, or the package index cannot be reached.
 */
export async function pythonWith(
  folder: string,
  packages: readonly string[],
  check: string,
): Promise<readonly string[]> {
  const python = ["env", `PYTHONPATH=${folder}`, "python3"];
  // They may be there and not work: Python itself was replaced by a newer one since.
  if (existsSync(folder))
    await run("env", [...python.slice(1), "-c", check]).catch(() => remove(folder));
  if (!existsSync(folder)) await install(folder, packages);
  return python;
}

/** Into a folder of its own first: two runs may install at the same time, and either may be ended. */
async function install(folder: string, packages: readonly string[]): Promise<void> {
  await mkdir(dirname(folder), { recursive: true, mode: 0o700 });
  const unfinished = await mkdtemp(join(dirname(folder), "unfinished-"));
  const pip = ["-m", "pip", "install", "--quiet", "--only-binary", ":all:", "--no-deps"];
  await run("python3", [...pip, "--target", unfinished, ...packages]);
  try {
    await rename(unfinished, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
    // The other run was quicker, and its programs may be running from there.
    await remove(unfinished);
  }
}

function remove(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true });
}
