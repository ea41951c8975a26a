import type { StoredEntries } from "./core/mirrored-service.ts";

export interface StoreFolder {
  /** The folder's path, without a trailing slash. */
  readonly path: string;
  /** The name prefix of the entries that mirrors write to this folder. */
  readonly mark: string;
  /** Whether the mirror adds no entries, so that the session must not create anything for them. */
  readonly isNeverFilled?: boolean;
}

/** How often a session tries again to read a forbidden folder or entry. No watch reports a change of permissions. */
export const FORBIDDEN_RETRY_MS = 5_000;

/** Receives the events of one session, in order. */
export interface StoreListener {
  /** Called with all entries of a folder, initially and after each change. */
  listed(folder: StoreFolder, entries: StoredEntries): void;
  /** Called, possibly repeatedly, instead of `listed` while the registry refuses to list a folder. */
  refused?(folder: StoreFolder, problem: string): void;
  /** Reports a problem with a path that does not prevent the listing. */
  warned?(path: string, problem: string): void;
  /** The final callback when the session fails. Not called after `close`. */
  ended(problem: string): void;
}

export interface StoreSession {
  /** Creates or replaces an entry, which outlives this session. @throws Error */
  put(folder: StoreFolder, name: string, value: string): Promise<void>;
  /** Removes an entry, unless it has changed since it was listed. @throws Error */
  remove(folder: StoreFolder, name: string): Promise<void>;
  close(): void;
}

/** An external registry, in which each service is a folder and each instance is an entry. */
export interface ExternalRegistry {
  /** Connects, and watches the folders until the connection is lost. */
  open(folders: readonly StoreFolder[], listener: StoreListener): StoreSession;
}

export interface ListableRegistry extends ExternalRegistry {
  /** @throws MeshError with advice on how to reach the registry */
  services(): Promise<readonly string[]>;
  /** Whether other machines may read what is written at a local address. Default: they do not. */
  spansMachines?(): Promise<boolean>;
}
