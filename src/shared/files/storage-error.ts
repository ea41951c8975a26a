import { errorMessage, MeshError } from "../core/mesh-error.ts";

const FIXES: Readonly<Record<string, string>> = {
  ENOSPC: "the disk is full; free some space",
  EFBIG: "the file size limit is reached; raise it (ulimit -f)",
  EDQUOT: "the disk quota is used up; free some space",
  EACCES: "permission denied; give this user the right to write there, or name another directory",
  EPERM: "not permitted; give this user the right to write there, or name another directory",
  EROFS: "the file system is read-only; name a directory that can be written",
  ENOTDIR: "a part of the path is a file; name another directory",
  ENOENT: "a directory of the path is gone; restart to create it again",
  EEXIST: "a file of that name is in the way; remove it, or name another directory",
  EMFILE: "too many files are open; raise the limit (ulimit -n)",
};

/** An error for operators, such as `cannot write /a/b: the disk is full; free some space`. */
export function storageFailedError(action: string, path: string, cause: unknown): MeshError {
  const code = errorCode(cause);
  const isUnreadable = action === "read" && code === "EACCES";
  const known = isUnreadable ? "permission denied; run this as the file's owner" : FIXES[code];
  const reason = known ?? errorMessage(cause);
  return new MeshError("STORAGE_FAILED", `cannot ${action} ${path}: ${reason}`, {
    cause,
    info: { path, ...(code === "" ? {} : { errno: code }) },
  });
}

/** @param error from `storageFailedError` */
export function isOutOfSpaceError(error: unknown): boolean {
  return (
    error instanceof MeshError && ["ENOSPC", "EDQUOT", "EFBIG"].includes(errorCode(error.cause))
  );
}

/** A code such as `ENOENT`; `""` for errors without one. */
export function errorCode(error: unknown): string {
  const code = error instanceof Error && "code" in error ? error.code : "";
  return typeof code === "string" ? code : "";
}
