/** A snapshot is a sorted list of lines, each a compatibility guarantee. Lines are never removed. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const REPOSITORY_ROOT = join(import.meta.dirname, "../..");

export type SnapshotName = "commands" | "settings" | "library" | "json" | "metrics";

function pathOf(name: SnapshotName): string {
  return join(import.meta.dirname, "surface", `${name}.txt`);
}

export function readSnapshotLines(name: SnapshotName): string[] {
  return readFileSync(pathOf(name), "utf8")
    .split(/\r?\n/)
    .filter((line) => line !== "");
}

/** The recorded lines that the product no longer has. */
export function missingSnapshotLines(name: SnapshotName, present: Iterable<string>): string[] {
  const lines = new Set(present);
  return readSnapshotLines(name).filter((line) => !lines.has(line));
}

/** Adds the lines to the snapshot. @returns the lines that were new */
export function addSnapshotLines(name: SnapshotName, present: Iterable<string>): string[] {
  const before = new Set(existsSync(pathOf(name)) ? readSnapshotLines(name) : []);
  const added = [...new Set(present)].filter((line) => !before.has(line));
  writeFileSync(pathOf(name), `${[...before, ...added].sort().join("\n")}\n`);
  return added.sort();
}
