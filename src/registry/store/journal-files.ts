import { readdirSync, readFileSync, rmSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { CORRUPT_FILE_PHRASE } from "../../shared/core/problem-phrases.ts";
import { syncFolder } from "../../shared/files/atomic-file.ts";
import { setAsideCorruptFile } from "../../shared/files/checksummed.ts";
import { JOURNAL_FILE } from "../../shared/files/formats.ts";
import { inheritOwner } from "../../shared/files/inherit-owner.ts";
import type { JournalSegments } from "../../shared/files/journal.ts";
import { decodeJournalLines } from "../../shared/files/journal-lines.ts";
import { errorCode, storageFailedError } from "../../shared/files/storage-error.ts";
import { decodeRecord, encodeRecord } from "./registry-records.ts";
import type { JournalEntry } from "./registry-store.ts";

const SEGMENT_NAME = /^journal-(\d{8})\.log$/;

const SEGMENT_HEAD = `${JOURNAL_FILE.magic} ${JOURNAL_FILE.version}\n`;

/** The segments of the registry's journal. Each is a numbered file: the line `weir-journal 1`, then the entries. */
export class JournalFiles implements JournalSegments {
  /** The number of the latest segment. */
  number: number;
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
    this.number = Math.max(0, ...segmentNumbers(folder));
  }

  get path(): string {
    return this.#pathOf(this.number);
  }

  /** All entries of earlier processes, in order. */
  read(): { entries: JournalEntry[]; problems: string[] } {
    const entries: JournalEntry[] = [];
    const problems: string[] = [];
    for (const number of segmentNumbers(this.#folder)) {
      const path = this.#pathOf(number);
      const segment = readSegment(path);
      for (const entry of segment.entries) entries.push(entry);
      if (segment.problem === undefined) continue;
      // The next snapshot deletes segments, but a damaged one is kept for inspection.
      const aside = setAsideCorruptFile(path, segment.entries.length > 0);
      problems.push(`${path}: ${segment.problem}; ${CORRUPT_FILE_PHRASE} ${aside}`);
    }
    return { entries, problems };
  }

  async open(): Promise<FileHandle> {
    const file = await this.#newFile();
    try {
      inheritOwner(this.path, file.fd);
      await file.writeFile(SEGMENT_HEAD);
      await syncFolder(this.#folder);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Deletes the segments up to `number`, once a snapshot contains them. */
  dropThrough(number: number): void {
    for (const other of segmentNumbers(this.#folder)) {
      if (other > number) continue;
      const path = this.#pathOf(other);
      try {
        rmSync(path, { force: true });
      } catch (error) {
        throw storageFailedError("delete", path, error);
      }
    }
  }

  /** Creates the next segment file. Skips existing names, which could be links that redirect the writes. */
  async #newFile(): Promise<FileHandle> {
    for (;;) {
      this.number++;
      try {
        return await open(this.path, "ax", 0o600);
      } catch (error) {
        if (errorCode(error) !== "EEXIST") throw error;
      }
    }
  }

  #pathOf(number: number): string {
    return join(this.#folder, `journal-${String(number).padStart(8, "0")}.log`);
  }
}

/** An entry in its stored form. The record of a registration is that of a snapshot, in base64. */
export function entryToStored(entry: JournalEntry): unknown {
  if (entry.kind !== "register") return entry;
  return { ...entry, record: Buffer.from(encodeRecord(entry.record)).toString("base64") };
}

function entryFromStored(stored: unknown): JournalEntry {
  const entry = stored as JournalEntry;
  if (entry.kind !== "register") return entry;
  return { ...entry, record: decodeRecord(Buffer.from(String(entry.record), "base64")) };
}

interface Segment {
  readonly entries: JournalEntry[];
  /** Describes the damaged entries, if any. An incomplete last line does not count as damage. */
  readonly problem: string | undefined;
}

/** @throws MeshError STORAGE_FAILED when the file cannot be read. */
function readSegment(path: string): Segment {
  const text = readText(path);
  if (!text.startsWith(SEGMENT_HEAD)) {
    const isTorn = SEGMENT_HEAD.startsWith(text);
    return { entries: [], problem: isTorn ? undefined : "it is not a journal" };
  }
  // An incomplete last line was never acknowledged, because the process died while it wrote it.
  const { entries, damagedCount: lost } = decodeJournalLines(text.slice(SEGMENT_HEAD.length));
  const count = entries.length + lost;
  return {
    entries: entries.map(entryFromStored),
    problem: lost === 0 ? undefined : `${lost} of ${count} entries are damaged and were skipped`,
  };
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw storageFailedError("read", path, error);
  }
}

function segmentNumbers(folder: string): number[] {
  try {
    const numbers = readdirSync(folder).map((name) => Number(SEGMENT_NAME.exec(name)?.[1]));
    return numbers.filter((number) => !Number.isNaN(number)).sort((a, b) => a - b);
  } catch (error) {
    throw storageFailedError("list", folder, error);
  }
}
