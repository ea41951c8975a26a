import { readdirSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";
import { readTextFile } from "../../../../shared/files/text-file.ts";

const DOCUMENT = /(?<![.]schema)[.](ya?ml|json)$/i;

/**
 * Reads a file, stdin for `-`, or all YAML and JSON files under a folder, sorted by path.
 * @throws MeshError INVALID_ARGUMENT
 */
export function readSourceFiles(path: string, maxMib: number): { path: string; text: string }[] {
  let current = path;
  let leftMib = maxMib;
  try {
    const paths = path !== "-" && statSync(path).isDirectory() ? filesBelow(path) : [path];
    if (paths.length === 0) throw new Error("it holds no .yaml, .yml or .json file");
    return paths.map((one) => {
      current = one;
      const text = readTextFile(one === "-" ? 0 : one, maxMib);
      leftMib -= text.length / 2 ** 20;
      if (leftMib < 0) throw new RangeError(`with it the files are larger than ${maxMib} MiB`);
      return { path: one === "-" ? "standard input" : one, text };
    });
  } catch (error) {
    throw new MeshError("INVALID_ARGUMENT", `cannot read ${current}: ${errorMessage(error)}`);
  }
}

/**
 * Lists files recursively, following links. Skips hidden entries, where editors and Kubernetes volumes keep copies.
 * @param seen the real paths visited, to skip duplicates and link cycles
 */
function filesBelow(folder: string, seen = new Set([realpathSync(folder)])): string[] {
  const names = readdirSync(folder).filter((name) => !name.startsWith("."));
  return names.sort().flatMap((name) => {
    const path = join(folder, name);
    const entry = statSync(path, { throwIfNoEntry: false });
    // A broken link without a file extension may have pointed to a folder.
    const isWanted = DOCUMENT.test(name) || (entry?.isDirectory() ?? !name.includes("."));
    if (!isWanted) return [];
    if (entry === undefined) throw new Error(`${path} is a link to something that does not exist`);
    const real = realpathSync(path);
    if (seen.has(real)) return [];
    seen.add(real);
    return entry.isDirectory() ? filesBelow(path, seen) : [path];
  });
}
