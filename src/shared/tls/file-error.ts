import { errorMessage, MeshError } from "../core/mesh-error.ts";
import { readTextFile } from "../files/text-file.ts";

const FIXES: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file; check the path",
  ENOTDIR: "a part of the path is a file; check the path",
  EISDIR: "it is a directory; name the file in it",
  EACCES: "permission denied; let this process's user read it",
  EPERM: "not permitted; let this process's user read it",
};

/** An error such as `cannot use FILE: it is empty`. @param why the cause, and a fix where there is one. */
export function unusableFileError(path: string, why: string, cause?: unknown): MeshError {
  const info = { path };
  return new MeshError("INVALID_ARGUMENT", `cannot use ${path}: ${why}`, { cause, info });
}

/** @throws MeshError INVALID_ARGUMENT that names the file and the fix. */
export function readSecretFile(path: string): string {
  let text: string;
  try {
    text = readTextFile(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    throw unusableFileError(path, FIXES[code] ?? errorMessage(error), error);
  }
  if (text.trim() === "") throw unusableFileError(path, "it is empty");
  return text;
}
