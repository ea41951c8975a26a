import type { SnapshotScheduler } from "../../../registry/snapshot-scheduler.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import type { Backup, BackupService, StateFilesCopy } from "./backup-service.ts";

/** The size of a backup chunk: half of the message size that gRPC clients accept by default. */
const CHUNK_BYTES = 2 * 1024 * 1024;

const KEEP_MS = 60_000;

export interface BackupsOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly snapshots: Pick<SnapshotScheduler, "write" | "failure">;
  readonly resources: Resources;
  /** Reads the current state files. Default: no files. */
  readonly copyState?: () => Promise<StateFilesCopy>;
  /** `undefined` in a cluster without identities. */
  readonly ca?: { readonly backups: CaCopier } | undefined;
}

interface CaCopier {
  addKey(operator: Principal, backupKey: string): Promise<void>;
  /** Returns the file `authority`, from which operators can restore the CA. */
  copy(caller: Principal, backupKey: string): Promise<Uint8Array>;
}

/** Holds one copy of the state files while a client reads it, because the files themselves change every second. */
export class Backups implements BackupService {
  readonly #guard: Guard;
  readonly #options: BackupsOptions;
  #latest: Backup | undefined;
  #isStopped = false;
  #cancelExpiry: () => void = () => undefined;

  constructor(guard: Guard, options: BackupsOptions) {
    this.#guard = guard;
    this.#options = options;
  }

  async create(caller: Principal, backupKey: string): Promise<Backup> {
    this.#guard.allowAll(caller, "admin", "", "create a backup");
    const { replicaId, snapshots, copyState, resources, ca } = this.#options;
    // A key that decrypts a backup gives control of the CA, which the right `admin` does not allow.
    if (ca !== undefined && backupKey !== "")
      this.#guard.allowAll(caller, "identity", "", "add a backup key");
    const { state, history } = resources.store;
    if (history.lastRevision === 0 && !state.isWritable) {
      throw new MeshError("STORAGE_FAILED", `the backup could lack resources: ${state.problem}`);
    }
    const authority = await ca?.backups.copy(caller, backupKey);
    // Write a new snapshot first, so that the backup includes the changes that are only in the journal.
    await snapshots.write();
    if (snapshots.failure !== "") throw new MeshError("STORAGE_FAILED", snapshots.failure);
    const files = new Map(await copyState?.());
    if (authority !== undefined) files.set("authority", authority);
    this.#latest = { backupId: crypto.randomUUID(), replicaId, files };
    this.#keep();
    return this.#latest;
  }

  async addKey(caller: Principal, backupKey: string): Promise<void> {
    this.#guard.allowAll(caller, "identity", "", "add a backup key");
    await this.#options.ca?.backups.addKey(caller, backupKey);
  }

  read(caller: Principal, backupId: string, name: string, offset: number): Uint8Array {
    this.#guard.allowAll(caller, "admin", "", "read a backup");
    const file = this.#latest?.backupId === backupId ? this.#latest.files.get(name) : undefined;
    if (file === undefined) {
      const message = "this backup has expired, or another one began meanwhile; start it again";
      throw new MeshError("RESOURCE_NOT_FOUND", message);
    }
    this.#keep();
    return file.subarray(offset, offset + CHUNK_BYTES);
  }

  async repairStore(caller: Principal): Promise<{ writtenCount: number; resourceCount: number }> {
    this.#guard.allowAll(caller, "admin", "", "repair the store");
    const { resources } = this.#options;
    const { shared } = resources.store;
    if (shared === undefined) {
      throw new MeshError("INVALID_ARGUMENT", "this server runs alone, and keeps nothing in NATS");
    }
    resources.needAllReplicas();
    const writtenCount = await shared.repair();
    return { writtenCount, resourceCount: resources.store.history.usage.count };
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelExpiry();
    this.#latest = undefined;
  }

  #keep(): void {
    this.#cancelExpiry();
    if (this.#isStopped) return;
    this.#cancelExpiry = this.#options.clock.after(KEEP_MS, () => {
      this.#latest = undefined;
    });
  }
}
