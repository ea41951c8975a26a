import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { storageFailed } from "./storage-error.ts";

/**
 * Replaces a file atomically: a reader, or a restart after a power loss, finds either the old content or
 * the new one. Calls for the same path must not overlap.
 *
 * @param write fills the new file; if it throws, the old file stays.
 * @param temporary one of its own for each writer lets several processes replace the same file.
 * @throws MeshError STORAGE_FAILED
 */
export async function replaceFile(
  path: string,
  write: (file: FileHandle) => Promise<void>,
  temporary = `${path}.tmp`,
): Promise<void> {
  try {
    await writeSynced(temporary, write);
    await rename(temporary, path);
    await syncFolder(dirname(path));
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => undefined);
    throw storageFailed("write", path, error);
  }
}

async function writeSynced(
  path: string,
  write: (file: FileHandle) => Promise<void>,
): Promise<void> {
  // What a crash left behind, or a link, which would lead the writes to another file.
  await rm(path, { force: true });
  const file = await open(path, "wx", 0o600);
  try {
    await write(file);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Makes the name of a new or renamed file durable, which an fsync of the file does not. */
export async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}
