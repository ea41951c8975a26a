import { randomBytes, randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import {
  type ChecksummedContent,
  journalMarkOf,
  readChecksummed,
  writeMarked,
} from "./checksummed.ts";
import type { FileFormat } from "./formats.ts";
import { isJournalLong, Journal } from "./journal.ts";
import { makeFolder } from "./make-folder.ts";
import { storageFailedError } from "./storage-error.ts";

/** Replacing a file up to this size costs about as much as appending to it, so it gets no journal. */
const SMALL_BODY_BYTES = 16 * 1024;

/** The first line fits in one disk sector, so even a power loss leaves either its old or its new form. */
const SECTOR_BYTES = 512;

/** The whole state. */
export interface FileSnapshot {
  readonly chunks: Iterable<Uint8Array>;
  /** The format version of a file that has this body and no journal. */
  plainVersion(): number;
}

/** A file that this process has written, and may append to. */
interface Appendable {
  readonly id: string;
  readonly snapshotBytes: number;
  journalBytes: number;
}

interface OwnFile extends AsyncDisposable {
  readonly handle: FileHandle;
  /** The position of the journal's mark in the first line. */
  readonly markAt: number;
}

/**
 * A checksummed snapshot that is followed by the journal of later changes. One file holds both, so that operators can
 * copy, move or import it as a unit.
 *
 * Entries count only once the first line includes their bytes. The entries of one `append` therefore take effect
 * together, and a file that has lost confirmed entries is recognised as damaged. Calls must not overlap.
 */
export class JournaledFile {
  readonly #path: string;
  readonly #format: FileFormat;
  readonly #isShared: boolean;
  /** The end of the first line, as this process last read or wrote it; `undefined` for a file without a journal. */
  #mark: string | undefined;
  #appendable: Appendable | undefined;

  /**
   * @param format has the version of a file with a journal
   * @param isShared other processes may replace the file at the same time
   */
  constructor(path: string, format: FileFormat, { isShared = false } = {}) {
    this.#path = path;
    this.#format = format;
    this.#isShared = isShared;
  }

  /** @throws LaterFormatError, or MeshError STORAGE_FAILED */
  read(): ChecksummedContent {
    const content = readChecksummed(this.#path, this.#format);
    const mark = content.kind === "ok" ? content.journal?.mark : undefined;
    if (mark !== this.#mark) this.#appendable = undefined;
    this.#mark = mark;
    return content;
  }

  /**
   * Stores changes durably, all or none. `entries` is read lazily, and the event loop runs between two entries.
   *
   * @returns false if the caller must call `replace` instead: the file is small, its journal is long, the write has
   * failed, or the file is not the one that this process last wrote.
   */
  async append(entries: Iterable<unknown>): Promise<boolean> {
    const file = this.#appendable;
    if (file === undefined) return false;
    this.#appendable = undefined;
    const bytes = await this.#writeEntries(file, entries).catch(() => undefined);
    try {
      await using own = await this.#openOwn(markOf(file));
      if (bytes === undefined) {
        // The replacement may need the room of the abandoned entries.
        await own.handle.truncate(sizeOf(file));
        return false;
      }
      const former = markOf(file);
      file.journalBytes += bytes;
      await this.#writeMark(own, markOf(file)).catch(async (error: unknown) => {
        // If the replacement fails too, the change is refused, and must not take effect at the next start.
        await this.#writeMark(own, former);
        throw error;
      });
    } catch {
      // If the cause lasts, `replace` reports it.
      return false;
    }
    this.#appendable = file;
    return true;
  }

  /** Replaces the file atomically, and creates its folder if necessary. @throws MeshError STORAGE_FAILED */
  async replace({ chunks, plainVersion }: FileSnapshot): Promise<void> {
    this.#appendable = undefined;
    const { isSmall, all } = peekSize(chunks);
    if (isSmall) return this.#replacePlain({ chunks: all, plainVersion });
    const id = randomBytes(8).toString("hex");
    const snapshotBytes = await this.#write(this.#format, all, journalMarkOf(id, 0));
    this.#appendable = { id, snapshotBytes, journalBytes: 0 };
  }

  /**
   * Replaces a file that has a journal by one that earlier releases can read. Leaves a file that another process has
   * changed. Never rejects: after a failure the file is still complete, and earlier releases refuse it by its version.
   */
  async seal(snapshot: () => FileSnapshot): Promise<void> {
    this.#appendable = undefined;
    if (this.#mark === undefined) return;
    try {
      await (await this.#openOwn(this.#mark)).handle.close();
      await this.#replacePlain(snapshot());
    } catch {
      // The next clean stop tries again.
    }
  }

  async #writeMark({ handle, markAt }: OwnFile, mark: string): Promise<void> {
    const { bytesWritten } = await handle.write(mark, markAt);
    if (bytesWritten !== mark.length) throw new Error("the first line was written only in part");
    this.#mark = mark;
    await handle.datasync();
  }

  /** @returns the bytes written; `undefined` if the journal has become long. */
  async #writeEntries(file: Appendable, entries: Iterable<unknown>): Promise<number | undefined> {
    const openEnd = async (): Promise<FileHandle> =>
      (await this.#openOwn(markOf(file), constants.O_APPEND, sizeOf(file))).handle;
    const journal = new Journal({ path: this.#path, open: openEnd });
    try {
      for (const entry of entries) {
        await journal.append(entry);
        if (isJournalLong(file.journalBytes + journal.bytes, file.snapshotBytes)) return undefined;
      }
      return journal.bytes;
    } finally {
      await journal.close();
    }
  }

  /** Opens the file, unless its first line or its size show that it has changed since this process used it. */
  async #openOwn(mark: string, flags = 0, size?: number): Promise<OwnFile> {
    const handle = await open(this.#path, constants.O_RDWR | flags);
    try {
      const { buffer } = await handle.read(Buffer.alloc(SECTOR_BYTES), 0, SECTOR_BYTES, 0);
      const markAt = buffer.indexOf(`${mark}\n`);
      if (markAt < 0 || (size !== undefined && (await handle.stat()).size !== size))
        throw new Error("another process has changed the file");
      return { handle, markAt, [Symbol.asyncDispose]: () => handle.close() };
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  async #replacePlain({ chunks, plainVersion }: FileSnapshot): Promise<void> {
    await this.#write({ ...this.#format, version: plainVersion() }, chunks, undefined);
  }

  async #write(
    format: FileFormat,
    chunks: Iterable<Uint8Array>,
    mark: string | undefined,
  ): Promise<number> {
    const path = this.#path;
    try {
      makeFolder(dirname(path));
    } catch (error) {
      throw storageFailedError("create", dirname(path), error);
    }
    const temporary = this.#isShared ? `${path}.${randomUUID()}.tmp` : undefined;
    const bytes = await writeMarked(path, format, chunks, { temporary, mark });
    this.#mark = mark;
    return bytes;
  }
}

function markOf({ id, journalBytes }: Appendable): string {
  return journalMarkOf(id, journalBytes);
}

function sizeOf({ snapshotBytes, journalBytes }: Appendable): number {
  return snapshotBytes + journalBytes;
}

/** Reads only as many chunks as it takes to tell a small body from a large one. */
function peekSize(chunks: Iterable<Uint8Array>): { isSmall: boolean; all: Iterable<Uint8Array> } {
  const rest = Iterator.from(chunks);
  const first: Uint8Array[] = [];
  for (let bytes = 0; bytes <= SMALL_BODY_BYTES;) {
    const { done, value } = rest.next();
    if (done) return { isSmall: true, all: first };
    first.push(value);
    bytes += value.length;
  }
  return { isSmall: false, all: Iterator.concat(first, rest) };
}
