import { execFileSync } from "node:child_process";
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { repositoryFile } from "../docs/text-fences.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";

/** Copies the working tree's files, as a clone would, without dependencies or builds. @returns the folder */
export function freshClone(): string {
  const clone = join(scratchFolder(), "weir");
  const root = repositoryFile(".");
  const list = ["ls-files", "--cached", "--others", "--exclude-standard", "--deduplicate", "-z"];
  const files = execFileSync("git", list, { cwd: root, encoding: "utf8" }).split("\0");
  for (const file of files.filter((name) => name !== "" && existsSync(join(root, name))))
    cpSync(join(root, file), join(clone, file), { recursive: true });
  return clone;
}
