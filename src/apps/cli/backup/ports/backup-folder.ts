/** A backup: for each replica a folder with the files of its state directory. All methods throw MeshError. */
export interface BackupFolder {
  /** Refuses a folder that holds anything. */
  checkEmpty(): void;
  /** Writes a replica's files, and reads them back. */
  save(replicaId: string, files: ReadonlyMap<string, Uint8Array>): Promise<void>;
  /** Checks all files before it writes the first, and replaces none. @param replicaId `undefined` for the only one */
  restore(
    replicaId: string | undefined,
    stateDir: string,
  ): Promise<{ replicaId: string; files: string[] }>;
}
