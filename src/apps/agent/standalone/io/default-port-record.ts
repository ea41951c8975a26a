import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import { storageFailedError } from "../../../../shared/files/storage-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { CacheDirectory } from "../../runtime/io/state-directory.ts";

/** The names of empty marker files. An agent writes one of them at its first start. */
const OWNED = "default-port-owned";
const YIELDED = "default-port-yielded";

/** Whether the agent found the default request port in use at its first start. */
export function hasYieldedDefaultPort({ path }: CacheDirectory): boolean {
  return existsSync(join(path, YIELDED));
}

/**
 * Records whether the agent got the default port at its first start, so that the boot order cannot change which
 * identity the port uses.
 */
export function recordDefaultPort(cache: CacheDirectory, isOwned: boolean, log: Log): void {
  if (!cache.mayWrite() || [OWNED, YIELDED].some((name) => existsSync(join(cache.path, name))))
    return;
  const path = join(cache.path, isOwned ? OWNED : YIELDED);
  try {
    makeFolder(cache.path);
    writeFileSync(path, "");
  } catch (error) {
    log.warn({}, storageFailedError("write", path, error).message);
  }
}
