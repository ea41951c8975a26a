import { createHash } from "node:crypto";
import { existsSync, linkSync, readFileSync, renameSync, rmSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { replaceFile } from "./atomic-file.ts";
import { type FileFormat, readFileFormatVersion } from "./formats.ts";
import { errorCode, storageFailedError } from "./storage-error.ts";

/**
 * A file with a checksum. It begins with a line of text, so that `head -1` identifies it; the body follows:
 *
 *     weir-snapshot 1 <SHA-256 of the body, 64 hex digits> <bytes of the body, 16 digits>\n
 */
export type ChecksummedContent =
  | { readonly kind: "ok"; readonly version: number; readonly body: Buffer }
  | { readonly kind: "missing" }
  | { readonly kind: "corrupt"; readonly reason: string };

/** How many damaged files are kept for inspection. The limit keeps a crash loop from filling the disk. */
const MAX_SET_ASIDE = 5;

/**
 * Replaces the file atomically. The event loop runs between two chunks.
 *
 * @param temporary as for `replaceFile`.
 * @throws MeshError STORAGE_FAILED, with the old file kept.
 */
export function writeChecksummed(
  path: string,
  format: FileFormat,
  chunks: Iterable<Uint8Array>,
  temporary?: string,
): Promise<void> {
  const write = async (file: FileHandle): Promise<void> => {
    const hash = createHash("sha256");
    // Write a placeholder header. The final header has the same length and overwrites it.
    const placeholder = headLine(format, "0".repeat(64), 0);
    await file.writeFile(placeholder);
    let bodyBytes = 0;
    for (const chunk of chunks) {
      hash.update(chunk);
      bodyBytes += chunk.length;
      await file.writeFile(chunk);
    }
    await file.write(headLine(format, hash.digest("hex"), bodyBytes), 0);
  };
  return replaceFile(path, write, temporary);
}

/** The bytes that `writeChecksummed` writes. The event loop runs between two chunks. */
export async function checksummedBytes(
  format: FileFormat,
  chunks: Iterable<Uint8Array>,
): Promise<Buffer> {
  const hash = createHash("sha256");
  const body: Uint8Array[] = [];
  let bodyBytes = 0;
  for (const chunk of chunks) {
    hash.update(chunk);
    bodyBytes += chunk.length;
    body.push(chunk);
    await setImmediate();
  }
  return Buffer.concat([Buffer.from(headLine(format, hash.digest("hex"), bodyBytes)), ...body]);
}

function headLine({ magic, version }: FileFormat, sha256: string, bodyBytes: number): string {
  return `${magic} ${version} ${sha256} ${String(bodyBytes).padStart(16, "0")}\n`;
}

/** Verifies a file of any version up to `format.version`. @throws LaterFormatError, or MeshError STORAGE_FAILED */
export function readChecksummed(path: string, format: FileFormat): ChecksummedContent {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return { kind: "missing" };
    throw storageFailedError("read", path, error);
  }
  const lineEnd = bytes.indexOf(0x0a);
  const version = readFileFormatVersion(path, format, bytes);
  if (version === undefined) return corrupt(`it is not a ${format.magic} file`);
  const [, , sha256, length] = bytes.toString("latin1", 0, lineEnd).split(" ");
  const body = bytes.subarray(lineEnd + 1);
  if (Number.isNaN(Number(length))) return corrupt("its first line is damaged");
  if (body.length !== Number(length)) {
    return corrupt(`it has ${body.length} bytes instead of ${Number(length)}`);
  }
  const actual = createHash("sha256").update(body).digest("hex");
  return actual === sha256 ? { kind: "ok", version, body } : corrupt("its checksum is wrong");
}

function corrupt(reason: string): ChecksummedContent {
  return { kind: "corrupt", reason };
}

/**
 * Renames an unusable file, so that it is not read again but can be inspected.
 *
 * @param isKept also keeps the file under its original name, because part of it is still used.
 * @returns the file's new name.
 * @throws MeshError STORAGE_FAILED
 */
export function setAsideCorruptFile(path: string, isKept = false): string {
  let number = 1;
  while (number < MAX_SET_ASIDE && existsSync(`${path}.corrupt-${number}`)) number++;
  const aside = `${path}.corrupt-${number}`;
  try {
    // A hard link, unlike a copy, needs no free space.
    if (isKept) rmSync(aside, { force: true });
    (isKept ? linkSync : renameSync)(path, aside);
  } catch (error) {
    throw storageFailedError("set aside", path, error);
  }
  return aside;
}
