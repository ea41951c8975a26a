import { readFileSync } from "node:fs";
import { crc32 } from "node:zlib";
import { JOURNAL_FILE } from "../../shared/files/formats.ts";
import { storageFailedError } from "../../shared/files/storage-error.ts";
import { decodeRecord, encodeRecord } from "./registry-records.ts";
import type { JournalEntry } from "./registry-store.ts";

/**
 * A journal file: one line that identifies it, then one line for each entry.
 *
 *     weir-journal 1\n
 *     <CRC-32 of the JSON, 8 hex digits> <entry as JSON>\n
 *
 * The record of a registration is that of a snapshot, in base64. Lines are independent, so an incomplete or damaged one loses no other entry.
 */
export const SEGMENT_HEAD = `${JOURNAL_FILE.magic} ${JOURNAL_FILE.version}\n`;

const CHECKSUM_DIGITS = 8;

export function encodeJournalLine(entry: JournalEntry): string {
  const record =
    entry.kind === "register" && Buffer.from(encodeRecord(entry.record)).toString("base64");
  const json = JSON.stringify(record ? { ...entry, record } : entry);
  return `${checksum(json)} ${json}\n`;
}

function checksum(json: string): string {
  return crc32(json).toString(16).padStart(CHECKSUM_DIGITS, "0");
}

export interface JournalSegment {
  readonly entries: JournalEntry[];
  /** Describes the damaged entries, if any. An incomplete last line does not count as damage. */
  readonly problem: string | undefined;
}

/** @throws MeshError STORAGE_FAILED when the file cannot be read. */
export function readSegment(path: string): JournalSegment {
  const text = readText(path);
  if (!text.startsWith(SEGMENT_HEAD)) {
    const isTorn = SEGMENT_HEAD.startsWith(text);
    return { entries: [], problem: isTorn ? undefined : "it is not a journal" };
  }
  // An incomplete last line was never acknowledged, because the process died while it wrote it.
  const lines = text.slice(SEGMENT_HEAD.length).split("\n").slice(0, -1);
  const entries = lines.map(parseLine).filter((entry) => entry !== undefined);
  const lost = lines.length - entries.length;
  return {
    entries,
    problem:
      lost === 0 ? undefined : `${lost} of ${lines.length} entries are damaged and were skipped`,
  };
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw storageFailedError("read", path, error);
  }
}

function parseLine(line: string): JournalEntry | undefined {
  const json = line.slice(CHECKSUM_DIGITS + 1);
  if (line.slice(0, CHECKSUM_DIGITS) !== checksum(json)) return undefined;
  // The checksum is right, so the line is exactly what an earlier process wrote.
  const entry = JSON.parse(json) as JournalEntry;
  if (entry.kind !== "register") return entry;
  return { ...entry, record: decodeRecord(Buffer.from(String(entry.record), "base64")) };
}
