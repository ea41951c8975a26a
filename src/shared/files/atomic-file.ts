import { type FileHandle, open, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { inheritOwner } from "./inherit-owner.ts";
import { storageFailedError } from "./storage-error.ts";

/**
 * Replaces a file atomically: a reader, or a restart after a power loss, finds either the old content or the new one.
 * Calls for the same path must not overlap.
 *
 * @param write fills the new file; if it throws, the old file stays.
 * @param temporary the temporary path. A unique path per writer lets several processes replace the same file.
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
    throw storageFailedError("write", path, error);
  }
}

/** Copies the replaced file's owner and mode, so that a command run by root cannot lock a program out of its files. */
export async function inheritAccess(file: FileHandle, path: string): Promise<void> {
  const former = await stat(path).catch(() => undefined);
  if (former === undefined) return;
  const { uid, gid } = former;
  const own = await file.stat();
  try {
    if (own.uid !== uid || own.gid !== gid) await file.chown(uid, gid);
  } catch {
    // Only the group could not be copied. Do not copy the mode, which would give access to the wrong group.
    if (own.uid === uid) return;
    throw new Error(`it belongs to the user ${uid}; run this as that user`);
  }
  await file.chmod(former.mode & 0o777);
}

async function writeSynced(
  path: string,
  write: (file: FileHandle) => Promise<void>,
): Promise<void> {
  // Remove any leftover from a crash, or a link that would redirect the write to another file.
  await rm(path, { force: true });
  const file = await open(path, "wx", 0o600);
  try {
    inheritOwner(path, file.fd);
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
