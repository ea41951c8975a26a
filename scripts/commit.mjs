/**
 * Prints the commit of this checkout, followed by `-dirty` if tracked files have changed. A build without the git
 * history, such as the container image, passes the commit in WEIR_COMMIT.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { root } from "./program.mjs";

function fromGit() {
  // Otherwise git would report the commit of a repository that contains a copy of these sources.
  if (!existsSync(join(root, ".git"))) return "";
  const args = ["describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"];
  return spawnSync("git", args, { cwd: root, encoding: "utf8" }).stdout?.trim();
}

process.stdout.write(process.env.WEIR_COMMIT || fromGit() || "unknown");
