/** The means to decrypt the replica's key in a backup. */
export interface Unlocking {
  readonly backupKeys: readonly string[];
  /** Whether to write nothing if the backup is encrypted only for other keys. */
  readonly isRequired: boolean;
}

/** A backup folder, with one subfolder of state files per replica. All methods throw MeshError. */
export interface BackupFolder {
  /** Throws if the folder is not empty. */
  checkEmpty(): void;
  /**
   * Writes a replica's files, and verifies them by reading them back.
   * @returns the operators who can restore the CA, or `undefined` if the replica has no CA
   */
  save(replicaId: string, files: ReadonlyMap<string, Uint8Array>): Promise<string[] | undefined>;
  /**
   * Verifies all files before writing any, and never overwrites. @param replicaId optional if the backup has one
   * replica
   * @returns `lockedFor` if the replica's key was not restored: the operators who can restore it, if any
   */
  restore(
    replicaId: string | undefined,
    stateDir: string,
    unlocking?: Unlocking,
  ): Promise<{ replicaId: string; files: string[]; lockedFor?: string[] }>;
}
