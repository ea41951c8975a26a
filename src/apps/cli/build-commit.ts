import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The build stores its commit next to the bundle. */
export function storedCommit(): string | undefined {
  const stored = join(import.meta.dirname, "COMMIT");
  return existsSync(stored) ? readFileSync(stored, "utf8") : undefined;
}

/** The commit that this program was built from, or `unknown`. */
export function buildCommit(): string {
  const stored = storedCommit();
  if (stored !== undefined) return stored;
  const script = join(import.meta.dirname, "../../../scripts/commit.mjs");
  return spawnSync(process.execPath, [script], { encoding: "utf8" }).stdout || "unknown";
}
