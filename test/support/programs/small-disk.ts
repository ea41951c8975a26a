import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const SIZE = "256k";

/** Whether this process can mount a tmpfs. Root can on a real machine, but not in most containers. */
export function canMountTmpfs(): boolean {
  const folder = mkdtempSync(join(tmpdir(), "weir-mount-"));
  const isMounted = mount(folder);
  if (isMounted) unmount(folder);
  rmSync(folder, { recursive: true });
  return isMounted;
}

/** A small tmpfs mount that a test can fill up. */
export class SmallDisk {
  readonly #folder: string;

  /** @param folder the mount point, which is created */
  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder);
    if (!mount(folder)) throw new Error(`cannot mount a disk at ${folder}: run this as root`);
  }

  get #filler(): string {
    return join(this.#folder, "filler");
  }

  /** Uses up all free space. */
  fill(): void {
    for (let size = 4_096; size > 0; size = Math.floor(size / 2)) {
      for (let isRoom = true; isRoom;) {
        try {
          writeFileSync(this.#filler, Buffer.alloc(size), { flag: "a" });
        } catch {
          isRoom = false;
        }
      }
    }
  }

  /** Frees the space that `fill` used. */
  free(): void {
    rmSync(this.#filler);
  }

  unmount(): void {
    unmount(this.#folder);
  }
}

function mount(folder: string): boolean {
  const args = ["-t", "tmpfs", "-o", `size=${SIZE}`, "tmpfs", folder];
  return spawnSync("mount", args).status === 0;
}

function unmount(folder: string): void {
  spawnSync("umount", ["--lazy", folder]);
}
