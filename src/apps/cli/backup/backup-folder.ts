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
   * @param backupKeys the keys that may decrypt the replica's key; needless if `stateDir` holds that key
   * @returns `lacksKey` if the backup holds no key at all, so that the operator must still copy the replica's key
   */
  restore(
    replicaId: string | undefined,
    stateDir: string,
    backupKeys?: readonly string[],
  ): Promise<{ replicaId: string; files: string[]; lacksKey?: true }>;
}
