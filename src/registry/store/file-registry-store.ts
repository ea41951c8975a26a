import { statSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import { CORRUPT_FILE_PHRASE } from "../../shared/core/problem-phrases.ts";
import {
  readChecksummed,
  setAsideCorruptFile,
  writeChecksummed,
} from "../../shared/files/checksummed.ts";
import { lockFolder } from "../../shared/files/folder-lock.ts";
import { assertSupportedStateDir, SNAPSHOT_FILE } from "../../shared/files/formats.ts";
import { isJournalLong, Journal } from "../../shared/files/journal.ts";
import { makeFolder } from "../../shared/files/make-folder.ts";
import { storageFailedError } from "../../shared/files/storage-error.ts";
import { SerialQueue } from "../../shared/timing/serial-queue.ts";
import { entryToStored, JournalFiles } from "./journal-files.ts";
import { PeerCopiesFile } from "./peer-copies-file.ts";
import { type DecodedSnapshot, decodeSnapshot, encodeSnapshot } from "./registry-records.ts";
import type {
  JournalEntry,
  LoadedState,
  RegistryStore,
  SnapshotHeader,
  SnapshotRecord,
} from "./registry-store.ts";

/**
 * Keeps a replica's state in its own directory: `snapshot`, `journal-N.log`, `peer-copies` and `lock`. Creates the
 * directory when it is missing, with access for this user only.
 *
 * @throws MeshError STORAGE_FAILED when it cannot be created, another process uses it, or a later release wrote
 * one of its files.
 */
export function openRegistryStore(stateDir: string): RegistryStore {
  try {
    makeFolder(stateDir);
  } catch (error) {
    throw storageFailedError("create", stateDir, error);
  }
  const unlock = lockFolder(stateDir);
  try {
    assertSupportedStateDir(stateDir);
    return new FileRegistryStore(stateDir, unlock);
  } catch (error) {
    unlock();
    throw error;
  }
}

class FileRegistryStore implements RegistryStore {
  readonly peerCopies: PeerCopiesFile;
  readonly #path: string;
  readonly #segments: JournalFiles;
  readonly #journal: Journal;
  readonly #unlock: () => void;
  readonly #snapshots = new SerialQueue();
  #snapshotBytes = 0;
  /** The last segment that the next snapshot replaces. */
  #replaced: number | undefined;

  constructor(stateDir: string, unlock: () => void) {
    this.#path = join(stateDir, "snapshot");
    this.#segments = new JournalFiles(stateDir);
    this.#journal = new Journal(this.#segments);
    this.#unlock = unlock;
    this.peerCopies = new PeerCopiesFile(join(stateDir, "peer-copies"));
  }

  get isJournalLong(): boolean {
    return isJournalLong(this.#journal.bytes, this.#snapshotBytes);
  }

  load(): LoadedState {
    const snapshot = this.#loadSnapshot();
    const { entries, problems } = this.#segments.read();
    const copies = this.peerCopies.read();
    if (typeof copies === "string") problems.push(this.#setAside(copies, this.peerCopies.path));
    return {
      peerCopies: typeof copies === "string" ? undefined : copies,
      header: snapshot.content?.header,
      records: snapshot.content?.records ?? [],
      journal: entries,
      problems: [...snapshot.problems, ...problems],
    };
  }

  #loadSnapshot(): { content?: DecodedSnapshot; problems: string[] } {
    const file = readChecksummed(this.#path, SNAPSHOT_FILE);
    if (file.kind === "missing") return { problems: [] };
    if (file.kind === "corrupt") return { problems: [this.#setAside(file.reason)] };
    try {
      return { content: decodeSnapshot(file.body), problems: [] };
    } catch (error) {
      return { problems: [this.#setAside(errorMessage(error))] };
    }
  }

  #setAside(reason: string, path = this.#path): string {
    return `${path} cannot be used: ${reason}; ${CORRUPT_FILE_PHRASE} ${setAsideCorruptFile(path)}`;
  }

  appendJournal(entry: JournalEntry): Promise<void> {
    return this.#journal.append(entryToStored(entry));
  }

  async beginSnapshot(): Promise<void> {
    this.#replaced = await this.#startSegment();
  }

  /** @returns the number of the segment that has ended. */
  #startSegment(): Promise<number> {
    return this.#journal.startSegment(() => this.#segments.number);
  }

  writeSnapshot(records: Iterable<SnapshotRecord>, header: SnapshotHeader): Promise<void> {
    return this.#snapshots.run(() => this.#write(records, header));
  }

  /** Writes a snapshot, and deletes the old journal segments. `records` is read lazily, so it includes their changes. */
  async #write(records: Iterable<SnapshotRecord>, header: SnapshotHeader): Promise<void> {
    const last = this.#replaced ?? (await this.#startSegment());
    this.#replaced = undefined;
    await writeChecksummed(this.#path, SNAPSHOT_FILE, encodeSnapshot(records, header));
    this.#segments.dropThrough(last);
    const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    this.#snapshotBytes = sizeOf(this.#path) + sizeOf(this.peerCopies.path);
  }

  async close(): Promise<void> {
    await Promise.all([this.#snapshots.finished(), this.peerCopies.writes.finished()]);
    await this.#journal.close();
    this.#unlock();
  }
}
