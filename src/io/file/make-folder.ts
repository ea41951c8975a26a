import { existsSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { inheritOwner } from "./inherit-owner.ts";

/**
 * Makes a folder and its parents, for the owner only. Node's own `recursive` never returns for a relative path
 * once the working directory has been removed, as a deploy does with an old release.
 * @throws Error as `node:fs` does
 */
export function makeFolder(path: string): void {
  const parent = dirname(path);
  if (parent !== path && !existsSync(parent)) makeFolder(parent);
  try {
    mkdirSync(path, { mode: 0o700 });
    inheritOwner(path);
  } catch (error) {
    if (!existsSync(`${path}/.`)) throw error;
  }
}
