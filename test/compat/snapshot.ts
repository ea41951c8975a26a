/** A snapshot is a sorted list of lines, each a compatibility guarantee. Lines are never removed. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT = join(import.meta.dirname, "../..");

export type SnapshotName = "commands" | "settings" | "library" | "json" | "metrics";

function pathOf(name: SnapshotName): string {
  return join(import.meta.dirname, "surface", `${name}.txt`);
}

export function recorded(name: SnapshotName): string[] {
  return readFileSync(pathOf(name), "utf8")
    .split(/\r?\n/)
    .filter((line) => line !== "");
}

/** The recorded lines that the product no longer has. */
export function broken(name: SnapshotName, present: Iterable<string>): string[] {
  const lines = new Set(present);
  return recorded(name).filter((line) => !lines.has(line));
}

/** Adds the lines to the snapshot. @returns the lines that were new */
export function record(name: SnapshotName, present: Iterable<string>): string[] {
  const before = new Set(existsSync(pathOf(name)) ? recorded(name) : []);
  const added = [...new Set(present)].filter((line) => !before.has(line));
  writeFileSync(pathOf(name), `${[...before, ...added].sort().join("\n")}\n`);
  return added.sort();
}
