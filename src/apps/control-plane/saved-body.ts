export interface PersistedDocument {
  /** @returns `undefined` if the document is missing or unreadable @throws LaterFormatError */
  load(): Uint8Array | undefined;
  /** @throws MeshError STORAGE_FAILED */
  save(body: Uint8Array): Promise<void>;
}
