import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { replaceFile } from "./atomic-file.ts";

const FILE = "restored";

const TEXT =
  "Written by `weir restore`. The server removes it once it has read its cluster's state.\n";

export function markRestored(stateDir: string): Promise<void> {
  return replaceFile(join(stateDir, FILE), (file) => file.writeFile(TEXT));
}

/** Finds the marker file that `weir restore` leaves. @returns `undefined` if there is no marker */
export function findRestoreMark(stateDir: string): { remove(): void } | undefined {
  const path = join(stateDir, FILE);
  const remove = (): void => {
    try {
      rmSync(path, { force: true });
    } catch {
      // Ignore the failure. A leftover marker only makes the next start compare its state with the cluster's again.
    }
  };
  return existsSync(path) ? { remove } : undefined;
}
