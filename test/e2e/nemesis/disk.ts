import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorCode } from "../../../src/shared/files/storage-error.ts";
import type { Stage } from "../harness/stage.ts";

/** Larger than the storage limit of a replica's NATS server. A tmpfs uses only the memory that its files need. */
const SIZE_BYTES = 2 ** 30;

/** Headroom when shrinking the tmpfs: it cannot be smaller than its content, which may grow before the remount. */
const SLACK_BYTES = 2 ** 22;

/** A tmpfs for one replica, which a test can fill to simulate a full disk. */
export class Disk {
  readonly path: string;

  constructor(stage: Stage, name: string) {
    this.path = join(stage.directory, `${name}.disk`);
    mkdirSync(this.path);
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${SIZE_BYTES},mode=700`, "tmpfs", this.path]);
    const unmount = (): undefined => void spawnSync("umount", ["--lazy", this.path]);
    stage.onClose(unmount);
    process.once("exit", unmount);
  }

  /** Uses up all free space. @returns a function that frees the space again */
  fill(): () => void {
    const { blocks, bfree, bsize } = statfsSync(this.path);
    const sizeBytes = (blocks - bfree) * bsize + SLACK_BYTES;
    const filler = join(this.path, "filler");
    this.#resize(sizeBytes);
    try {
      writeFileSync(filler, Buffer.alloc(sizeBytes));
    } catch (error) {
      if (errorCode(error) !== "ENOSPC") throw error;
    }
    return () => {
      rmSync(filler);
      this.#resize(SIZE_BYTES);
    };
  }

  #resize(bytes: number): void {
    execFileSync("mount", ["-o", `remount,size=${bytes}`, this.path]);
  }
}
