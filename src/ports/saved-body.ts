/** Keeps a small document of a program across restarts. */
export interface SavedBody {
  /** @returns nothing when there is none, or it cannot be read @throws LaterFormatError */
  load(): Uint8Array | undefined;
  /** Replaces what was kept. @throws MeshError STORAGE_FAILED */
  save(body: Uint8Array): Promise<void>;
}
