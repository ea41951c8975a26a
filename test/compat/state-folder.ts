import { cpSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { scratchFolder } from "../support/harness/scratch-folder.ts";

export function fixturePath(path: string): string {
  return join(import.meta.dirname, "fixtures", path);
}

/** A scratch folder with copies of fixtures, such as `83cab3b/snapshot`. */
export function copyFixturesToFolder(...paths: readonly string[]): string {
  const folder = scratchFolder();
  for (const path of paths) cpSync(fixturePath(path), join(folder, basename(path)));
  return folder;
}

/** The bytes of each file, by name. */
export function readFolderFiles(folder: string): Record<string, string> {
  return Object.fromEntries(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "latin1")]),
  );
}
