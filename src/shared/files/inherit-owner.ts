import { closeSync, constants, fchownSync, fstatSync, openSync, statSync } from "node:fs";
import { dirname } from "node:path";

const WRITABLE_BY_ALL = 0o002;

/**
 * Gives a file or directory that root has just created to the parent directory's owner. Otherwise sudo could lock a
 * service out of its own state. Does nothing for other users, or in a shared directory such as /tmp.
 * @param descriptor the new file's descriptor, if it is open
 */
export function inheritOwner(path: string, descriptor?: number): void {
  if (process.getuid?.() !== 0) return;
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  try {
    const { uid, gid, mode } = statSync(dirname(path));
    if (uid === 0 || (mode & WRITABLE_BY_ALL) !== 0) return;
    // The directory's owner could have replaced the entry with a link to another file.
    const opened = descriptor ?? openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    try {
      const entry = fstatSync(opened);
      if (entry.isDirectory() || entry.nlink === 1) fchownSync(opened, uid, gid);
    } finally {
      if (descriptor === undefined) closeSync(opened);
    }
  } catch {
    // Root cannot change owners on some network file systems, or in a container without CAP_CHOWN.
  }
}
