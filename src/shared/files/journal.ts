import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";
import { MeshError } from "../core/mesh-error.ts";
import { encodeJournalLine } from "./journal-lines.ts";
import { storageFailedError } from "./storage-error.ts";

/** The most entries queued for writing: a few seconds of peak churn during a disk stall. More are rejected. */
const MAX_WAITING = 10_000;

/** A journal of this size takes 20 ms to read, so a small state need not be compacted sooner. */
const SHORT_JOURNAL_BYTES = 2 ** 20;

/** Whether a snapshot should replace a journal. Snapshots then write at most as many bytes as the changes did. */
export function isJournalLong(journalBytes: number, snapshotBytes: number): boolean {
  return journalBytes > Math.max(SHORT_JOURNAL_BYTES, snapshotBytes);
}

/** The place of a journal's lines. */
export interface JournalSegments {
  /** The file of the latest segment. */
  readonly path: string;
  /** Opens the next segment for appending. */
  open(): Promise<FileHandle>;
}

interface Waiting {
  readonly line: string;
  readonly resolve: () => void;
  readonly reject: (error: MeshError) => void;
}

type SegmentEnd = () => void;

/**
 * Appends changes to the disk, in segments. Entries that arrive while the disk is busy are written and synced together.
 * A new segment starts with each snapshot, and after each failed write, whose segment may end in an incomplete line.
 */
export class Journal {
  /** The bytes that have been appended since the latest call of `startSegment`. */
  bytes = 0;
  readonly #segments: JournalSegments;
  #file: FileHandle | undefined;
  /** The entries to write, in order. A function marks the end of a segment. */
  #waiting: (Waiting | SegmentEnd)[] = [];
  #flushing: Promise<void> | undefined;
  #isClosed = false;

  constructor(segments: JournalSegments) {
    this.#segments = segments;
  }

  /** Resolves when the entry is on the disk, as JSON. @throws MeshError STORAGE_FAILED */
  append(entry: unknown): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed(this.#segments));
    if (this.#waiting.length >= MAX_WAITING) return Promise.reject(tooSlow(this.#segments));
    return new Promise((resolve, reject) => {
      const line = encodeJournalLine(entry);
      this.bytes += Buffer.byteLength(line);
      this.#waiting.push({ line, resolve, reject });
      this.#flushing ??= this.#flush();
    });
  }

  /**
   * Ends the current segment. Any later snapshot covers that segment and all earlier ones.
   *
   * @param identify is called before the next segment is opened.
   * @returns the result of `identify`.
   */
  startSegment<Id>(identify: () => Id): Promise<Id> {
    this.bytes = 0;
    return new Promise((resolve) => {
      this.#waiting.push(() => resolve(identify()));
      this.#flushing ??= this.#flush();
    });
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
      (this.#waiting.shift() as SegmentEnd)();
    }
    this.#flushing = undefined;
  }

  /** Never rejects: a write failure rejects the entries of the batch. */
  async #write(batch: readonly Waiting[]): Promise<void> {
    try {
      this.#file ??= await this.#segments.open();
      await this.#file.writeFile(batch.map(({ line }) => line).join(""));
      await this.#file.datasync();
      for (const { resolve } of batch) resolve();
    } catch (error) {
      const failure = storageFailedError("write", this.#segments.path, error);
      await this.#endSegment();
      for (const { reject } of batch) reject(failure);
    }
  }

  /** Ignores errors of `close`, because acknowledged entries are synced already. */
  async #endSegment(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => undefined);
  }
}

function closed({ path }: JournalSegments): MeshError {
  return new MeshError(
    "STORAGE_FAILED",
    `the journal in ${dirname(path)} is closed; the server is stopping`,
  );
}

function tooSlow({ path }: JournalSegments): MeshError {
  const message = `the disk of ${dirname(path)} is too slow: ${MAX_WAITING} journal entries are waiting`;
  return new MeshError("STORAGE_FAILED", `${message}; try again`, { retryAfterMs: 1_000 });
}
