import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, MeshError } from "../../../../core/model/mesh-error.ts";
import { readTextFile } from "../../../../io/text-file.ts";

/** Hidden entries are left out: editors and Kubernetes' volumes keep copies there. */
const DOCUMENT = /^[^.].*(?<![.]schema)[.](ya?ml|json)$/;

/**
 * A file, standard input for `-`, or the YAML and JSON files below a folder, in the order of their paths.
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

function filesBelow(folder: string): string[] {
  const entries = readdirSync(folder, { withFileTypes: true }).sort((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  return entries.flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name.startsWith(".") ? [] : filesBelow(path);
    return DOCUMENT.test(entry.name) ? [path] : [];
  });
}
