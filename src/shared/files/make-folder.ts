import { existsSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { inheritOwner } from "./inherit-owner.ts";

/**
 * Creates a folder and its parents, accessible only to the owner. Node's `recursive` option hangs on a relative path if
 * the working directory was removed, as happens when a deploy deletes an old release.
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
