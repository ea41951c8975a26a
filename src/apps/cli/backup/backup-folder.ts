/** A backup folder, with one subfolder of state files per replica. All methods throw MeshError. */
export interface BackupFolder {
  /** Throws if the folder is not empty. */
  checkEmpty(): void;
  /** Writes a replica's files, and verifies them by reading them back. */
  save(replicaId: string, files: ReadonlyMap<string, Uint8Array>): Promise<void>;
  /**
   * Verifies all files before writing any, and never overwrites. @param replicaId optional if the backup has one
   * replica
   */
  restore(
    replicaId: string | undefined,
    stateDir: string,
  ): Promise<{ replicaId: string; files: string[] }>;
}
