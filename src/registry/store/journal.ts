import { readdirSync, rmSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { CORRUPT_FILE_PHRASE } from "../../shared/core/problem-phrases.ts";
import { syncFolder } from "../../shared/files/atomic-file.ts";
import { setAsideCorruptFile } from "../../shared/files/checksummed.ts";
import { inheritOwner } from "../../shared/files/inherit-owner.ts";
import { errorCode, storageFailedError } from "../../shared/files/storage-error.ts";
import { encodeJournalLine, readSegment, SEGMENT_HEAD } from "./journal-segment.ts";
import type { JournalEntry } from "./registry-store.ts";

const SEGMENT_NAME = /^journal-(\d{8})\.log$/;

/** The most entries queued for writing: a few seconds of peak churn during a disk stall. More are rejected. */
const MAX_WAITING = 10_000;

interface Waiting {
  readonly line: string;
  readonly resolve: () => void;
  readonly reject: (error: MeshError) => void;
}

type SegmentEnd = (number: number) => void;

/**
 * An on-disk journal of registry changes, in numbered segments. Entries that arrive while the disk is busy are written
 * and synced together. A new segment starts with each snapshot, and after each failed write, whose segment may end in
 * an incomplete line.
 */
export class Journal {
  /** The bytes that have been appended since the latest call of `startSegment`. */
  bytes = 0;
  readonly #folder: string;
  #number: number;
  #file: FileHandle | undefined;
  /** The entries to write, in order. A function marks the end of a segment. */
  #waiting: (Waiting | SegmentEnd)[] = [];
  #flushing: Promise<void> | undefined;
  #isClosed = false;

  constructor(folder: string) {
    this.#folder = folder;
    this.#number = Math.max(0, ...segmentNumbers(folder));
  }

  /** All entries of earlier processes, in order. */
  read(): { entries: JournalEntry[]; problems: string[] } {
    const entries: JournalEntry[] = [];
    const problems: string[] = [];
    for (const number of segmentNumbers(this.#folder)) {
      const path = this.#path(number);
      const segment = readSegment(path);
      for (const entry of segment.entries) entries.push(entry);
      if (segment.problem === undefined) continue;
      // The next snapshot deletes segments, but a damaged one is kept for inspection.
      const aside = setAsideCorruptFile(path, segment.entries.length > 0);
      problems.push(`${path}: ${segment.problem}; ${CORRUPT_FILE_PHRASE} ${aside}`);
    }
    return { entries, problems };
  }

  append(entry: JournalEntry): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed(this.#folder));
    if (this.#waiting.length >= MAX_WAITING) return Promise.reject(tooSlow(this.#folder));
    return new Promise((resolve, reject) => {
      const line = encodeJournalLine(entry);
      this.bytes += line.length;
      this.#waiting.push({ line, resolve, reject });
      this.#flushing ??= this.#flush();
    });
  }

  /**
   * Ends the current segment.
   *
   * @returns the segment's number. Any later snapshot covers all segments up to that number.
   */
  startSegment(): Promise<number> {
    this.bytes = 0;
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#flushing ??= this.#flush();
    });
  }

  /** Deletes the segments up to `number`, once a snapshot contains them. */
  dropThrough(number: number): void {
    for (const other of segmentNumbers(this.#folder)) {
      if (other > number) continue;
      const path = this.#path(other);
      try {
        rmSync(path, { force: true });
      } catch (error) {
        throw storageFailedError("delete", path, error);
      }
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#flushing;
    await this.#endSegment();
  }

  async #flush(): Promise<void> {
    // Entries that are appended in one turn share one write.
    await undefined;
    while (this.#waiting.length > 0) {
      const endAt = this.#waiting.findIndex((one) => typeof one === "function");
      const batch = this.#waiting.splice(0, endAt < 0 ? this.#waiting.length : endAt) as Waiting[];
      if (batch.length > 0) await this.#write(batch);
      if (endAt < 0) continue;
      await this.#endSegment();
      (this.#waiting.shift() as SegmentEnd)(this.#number);
    }
    this.#flushing = undefined;
  }

  /** Never rejects: a write failure rejects the entries of the batch. */
  async #write(batch: readonly Waiting[]): Promise<void> {
    try {
      this.#file ??= await this.#openSegment();
      await this.#file.writeFile(batch.map(({ line }) => line).join(""));
      await this.#file.datasync();
      for (const { resolve } of batch) resolve();
    } catch (error) {
      const failure = storageFailedError("write", this.#path(this.#number), error);
      await this.#endSegment();
      for (const { reject } of batch) reject(failure);
    }
  }

  async #openSegment(): Promise<FileHandle> {
    const file = await this.#newFile();
    try {
      inheritOwner(this.#path(this.#number), file.fd);
      await file.writeFile(SEGMENT_HEAD);
      await syncFolder(this.#folder);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Creates the next segment file. Skips existing names, which could be links that redirect the writes. */
  async #newFile(): Promise<FileHandle> {
    for (;;) {
      this.#number++;
      try {
        return await open(this.#path(this.#number), "ax", 0o600);
      } catch (error) {
        if (errorCode(error) !== "EEXIST") throw error;
      }
    }
  }

  /** Ignores errors of `close`, because acknowledged entries are synced already. */
  async #endSegment(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => undefined);
  }

  #path(number: number): string {
    return join(this.#folder, `journal-${String(number).padStart(8, "0")}.log`);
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

function closed(folder: string): MeshError {
  return new MeshError(
    "STORAGE_FAILED",
    `the journal in ${folder} is closed; the server is stopping`,
  );
}

function tooSlow(folder: string): MeshError {
  const message = `the disk of ${folder} is too slow: ${MAX_WAITING} journal entries are waiting`;
  return new MeshError("STORAGE_FAILED", `${message}; try again`, { retryAfterMs: 1_000 });
}
