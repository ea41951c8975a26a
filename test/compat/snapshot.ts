/** A snapshot is a sorted list of lines, each a compatibility guarantee. */
import { readFileSync, writeFileSync } from "node:fs";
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

export function writeSnapshotLines(name: SnapshotName, lines: Iterable<string>): void {
  writeFileSync(pathOf(name), `${[...new Set(lines)].sort().join("\n")}\n`);
}
