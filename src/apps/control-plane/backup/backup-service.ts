import type { Principal } from "../../../shared/listener/authorizer.ts";

/** Files of a state directory, by name. */
export type StateFilesCopy = ReadonlyMap<string, Uint8Array>;

export interface Backup {
  readonly backupId: string;
  readonly replicaId: string;
  readonly files: StateFilesCopy;
}

/** See `weir.v1.BackupService`. All methods need the right `admin`, or `identity` for a backup key, and throw MeshError. */
export interface BackupService {
  /** @param backupKey the calling operator's public key, or `""` */
  create(caller: Principal, backupKey: string): Promise<Backup>;
  addKey(caller: Principal, backupKey: string): Promise<void>;
  read(caller: Principal, backupId: string, name: string, offset: number): Uint8Array;
  repairStore(caller: Principal): Promise<{ writtenCount: number; resourceCount: number }>;
}
