import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The commit that this program was built from, or `unknown`. The build stores it next to the bundle. */
export function buildCommit(): string {
  const stored = join(import.meta.dirname, "COMMIT");
  if (existsSync(stored)) return readFileSync(stored, "utf8");
  const script = join(import.meta.dirname, "../../../scripts/commit.mjs");
  return spawnSync(process.execPath, [script], { encoding: "utf8" }).stdout || "unknown";
}
