import type { StoredEntries } from "../core/mirrored-service.ts";

/** A folder of another registry that is mirrored. */
export interface StoreFolder {
  /** Without a slash at its end. */
  readonly path: string;
  /** Begins the names of the entries that mirrors write there. */
  readonly mark: string;
}

/** Receives the news of one session, in order. */
export interface StoreListener {
  /** All entries of a folder: at first, and after each change. */
  listed(folder: StoreFolder, entries: StoredEntries): void;
  /** Called exactly once, as the last call; not called after `close`. @param problem for people */
  ended(problem: string): void;
}

/** A connection to another registry. */
export interface StoreSession {
  /** Creates or replaces an entry. It outlives this session. @throws Error */
  put(folder: StoreFolder, name: string, value: string): Promise<void>;
  /** Removes an entry, unless it has changed since it was listed. @throws Error */
  remove(folder: StoreFolder, name: string): Promise<void>;
  close(): void;
}

/** Another registry, in which each instance is an entry of its service's folder. */
export interface EntryStore {
  /** Connects, and follows the folders until the connection is lost. */
  open(folders: readonly StoreFolder[], listener: StoreListener): StoreSession;
}

/** A registry that names all of its services; each is a folder. */
export interface ServiceRegistry extends EntryStore {
  /** @throws MeshError that says how to reach it */
  services(): Promise<readonly string[]>;
}
