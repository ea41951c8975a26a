import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const SIZE = "256k";

/** Root of a machine may, and of most containers may not. */
export function canMount(): boolean {
  const folder = mkdtempSync(join(tmpdir(), "weir-mount-"));
  const isMounted = mount(folder);
  if (isMounted) unmount(folder);
  rmSync(folder, { recursive: true });
  return isMounted;
}

/** A disk of its own, in memory, that can be full. */
export class SmallDisk {
  readonly #folder: string;

  /** @param folder is made */
  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder);
    if (!mount(folder)) throw new Error(`cannot mount a disk at ${folder}: run this as root`);
  }

  get #filler(): string {
    return join(this.#folder, "filler");
  }

  /** Takes all that is left. */
  fill(): void {
    for (let size = 4_096; size > 0; size = Math.floor(size / 2)) {
      for (let isRoom = true; isRoom; ) {
        try {
          writeFileSync(this.#filler, Buffer.alloc(size), { flag: "a" });
        } catch {
          isRoom = false;
        }
      }
    }
  }

  /** Gives it back. */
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
