import { createHash } from "node:crypto";
import {
  closeSync,
  existsSync,
  linkSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { replaceFile } from "./atomic-file.ts";
import { type FileFormat, readFileFormatVersion } from "./formats.ts";
import { decodeJournalLines } from "./journal-lines.ts";
import { errorCode, storageFailedError } from "./storage-error.ts";

/**
 * A file with a checksum. It begins with a line of text, so that `head -1` identifies it; the body follows:
 *
 *     weir-snapshot 1 <SHA-256 of the body, 64 hex digits> <bytes of the body, 16 digits>\n
 *
 * If a journal follows the body (`JournaledFile`), the line ends with three more fields, the journal's mark:
 *
 *     <random id of this snapshot, 16 hex digits> <confirmed bytes of the journal, 16 digits> <CRC-32 of both, 8 hex digits>
 */
export type ChecksummedContent =
  | {
      readonly kind: "ok";
      readonly version: number;
      readonly body: Buffer;
      readonly journal?: { readonly mark: string; readonly entries: readonly unknown[] };
    }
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
export async function writeChecksummed(
  path: string,
  format: FileFormat,
  chunks: Iterable<Uint8Array>,
  temporary?: string,
): Promise<void> {
  await writeMarked(path, format, chunks, { temporary, mark: undefined });
}

/** Like `writeChecksummed`, with a journal's mark in the first line. @returns the size of the file */
export async function writeMarked(
  path: string,
  format: FileFormat,
  chunks: Iterable<Uint8Array>,
  {
    temporary,
    mark,
  }: { readonly temporary: string | undefined; readonly mark: string | undefined },
): Promise<number> {
  // The final header has the same length as this placeholder, and overwrites it.
  const placeholder = headLine(format, "0".repeat(64), 0, mark);
  let bodyBytes = 0;
  const write = async (file: FileHandle): Promise<void> => {
    const hash = createHash("sha256");
    await file.writeFile(placeholder);
    for (const chunk of chunks) {
      hash.update(chunk);
      bodyBytes += chunk.length;
      await file.writeFile(chunk);
    }
    await file.write(headLine(format, hash.digest("hex"), bodyBytes, mark), 0);
  };
  await replaceFile(path, write, temporary);
  return placeholder.length + bodyBytes;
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

function headLine(
  { magic, version }: FileFormat,
  sha256: string,
  bodyBytes: number,
  mark?: string,
): string {
  return `${magic} ${version} ${sha256} ${fixedWidth(bodyBytes)}${mark ? ` ${mark}` : ""}\n`;
}

export function journalMarkOf(id: string, confirmedBytes: number): string {
  const fields = `${id} ${fixedWidth(confirmedBytes)}`;
  return `${fields} ${crc32(fields).toString(16).padStart(8, "0")}`;
}

function fixedWidth(bytes: number): string {
  return String(bytes).padStart(16, "0");
}

/** Verifies a file of any version up to `format.version`. @throws LaterFormatError, or MeshError STORAGE_FAILED */
export function readChecksummed(path: string, format: FileFormat): ChecksummedContent {
  let bytes: Buffer;
  try {
    bytes = readToEnd(path);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return { kind: "missing" };
    throw storageFailedError("read", path, error);
  }
  const lineEnd = bytes.indexOf(0x0a);
  const version = readFileFormatVersion(path, format, bytes);
  if (version === undefined) return corrupt(`it is not a ${format.magic} file`);
  const [, , sha256, length, ...markFields] = bytes.toString("latin1", 0, lineEnd).split(" ");
  const [id, confirmed = "0"] = markFields;
  const mark = markFields.join(" ");
  const bodyBytes = Number(length);
  const size = bodyBytes + Number(confirmed);
  // A damaged length would silently drop confirmed entries.
  const isMarkDamaged = id !== undefined && mark !== journalMarkOf(id, Number(confirmed));
  if (Number.isNaN(size) || isMarkDamaged) return corrupt("its first line is damaged");
  // Bytes after the confirmed part of a journal belong to a write that was interrupted, or is still in progress.
  const content = bytes.subarray(lineEnd + 1, id === undefined ? undefined : lineEnd + 1 + size);
  if (content.length !== size) return corrupt(`it has ${content.length} bytes instead of ${size}`);
  const body = content.subarray(0, bodyBytes);
  if (createHash("sha256").update(body).digest("hex") !== sha256)
    return corrupt("its checksum is wrong");
  if (id === undefined) return { kind: "ok", version, body };
  const { entries, damagedCount, isTorn } = decodeJournalLines(content.toString("utf8", bodyBytes));
  if (damagedCount > 0 || isTorn) return corrupt("an entry of its journal is damaged");
  return { kind: "ok", version, body, journal: { mark, entries } };
}

/** `readFileSync` stops at the size that it saw first, but the first line may confirm entries that were appended since. */
function readToEnd(path: string): Buffer {
  const file = openSync(path, "r");
  try {
    const bytes = readFileSync(file);
    const appended = readFileSync(file);
    return appended.length === 0 ? bytes : Buffer.concat([bytes, appended]);
  } finally {
    closeSync(file);
  }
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
