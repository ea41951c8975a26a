import { existsSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { NemesisMesh } from "../mesh.ts";
import type { ZoneReplica } from "../zones.ts";

const KEY_FILE = "replica-key.pem";

/** One replica's part of a backup, with the copy of its key that an operator keeps elsewhere. */
export interface Backup {
  readonly folder: string;
  readonly replica: ZoneReplica;
  readonly key: string;
  readonly startMs: number;
}

/** Creates a run's backups, and restores them following the runbook in docs/tasks/security.md. */
export class Backups {
  readonly #mesh: NemesisMesh;
  readonly #all: Backup[] = [];
  #count = 0;

  constructor(mesh: NemesisMesh) {
    this.#mesh = mesh;
  }

  /** Backs up all replicas that respond. */
  async make(): Promise<void> {
    const { stage, replicas, recorder } = this.#mesh;
    const folder = join(stage.directory, `backup-${++this.#count}`);
    const startMs = recorder.nowMs();
    const parts = replicas.map((replica) => ({ folder, replica, key: keyOf(replica), startMs }));
    await this.#mesh.command(["backup", folder]);
    this.#all.push(
      ...parts.filter(({ replica }) => existsSync(join(folder, replica.name, "authority"))),
    );
  }

  /** Returns the oldest backup that matches the replica's current key. A replica gets a new key when it rejoins. */
  async oldestOf(replica: ZoneReplica): Promise<Backup> {
    while (!this.#mesh.recorder.isOver) {
      const key = keyOf(replica);
      const backup = this.#all.find((one) => one.replica === replica && one.key === key);
      if (backup !== undefined) return backup;
      await Promise.all([this.make(), delay(2_000)]);
    }
    throw new Error(`there is no backup of ${replica.name}`);
  }

  /** Restores a backup into the empty state directory of its replica. */
  async restore({ folder, replica, key }: Backup): Promise<void> {
    const { stateDir, name } = replica;
    const restore = ["restore", folder, "--state-dir", stateDir, "--replica-id", name];
    await this.#mesh.stage.commandOutput(restore);
    await writeFile(join(stateDir, KEY_FILE), key, { mode: 0o600 });
  }
}

/** @returns the replica's key, or `""` while its disk is empty */
function keyOf({ stateDir }: ZoneReplica): string {
  try {
    return readFileSync(join(stateDir, KEY_FILE), "utf8");
  } catch {
    return "";
  }
}
