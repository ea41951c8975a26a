import { fstatSync, readdirSync, readFileSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { Random } from "../../../src/shared/core/random.ts";

/** The files of a folder, by name. */
export type DiskImage = ReadonlyMap<string, Buffer>;

const SECTOR_BYTES = 512;

const STEPS = ["writeFile", "write", "truncate", "datasync", "sync"] as const;

type Step = (this: FileHandle, ...args: unknown[]) => Promise<unknown>;

/**
 * Records what a kill or a power loss would leave in a folder, at every write and sync of a `FileHandle` and in the
 * middle of each write. It can also make those steps fail. Temporary files are left out of the images.
 */
export class DiskCuts {
  /** The share of writes that store only a part of their bytes, and then fail as on a full disk. */
  failureShare = 0;
  readonly #folder: string;
  readonly #random: Random;
  /** The content of each file at its last sync, by inode. */
  readonly #synced = new Map<number, Buffer>();
  #images: DiskImage[] = [];

  private constructor(folder: string, random: Random) {
    this.#folder = folder;
    this.#random = random;
  }

  /** Watches `folder` until the test ends. */
  static async watch(folder: string, random: Random): Promise<DiskCuts> {
    const cuts = new DiskCuts(folder, random);
    await using sample = await open(folder, "r");
    const handles = Object.getPrototypeOf(sample) as Record<(typeof STEPS)[number], Step>;
    for (const name of STEPS) {
      const real = handles[name];
      handles[name] = function (...args) {
        return cuts.#step(name, this, args, (...given) => real.apply(this, given));
      };
      onTestFinished(() => {
        handles[name] = real;
      });
    }
    return cuts;
  }

  /** Returns the different images since the last call. */
  take(): DiskImage[] {
    const images = this.#images;
    this.#images = [];
    return images;
  }

  /** The images of a kill, of a power loss, and of a power loss after which only first sectors have reached the disk. */
  now(): DiskImage[] {
    const files = this.#names().map((name) => {
      const path = join(this.#folder, name);
      const bytes = readFileSync(path);
      return { name, bytes, synced: this.#synced.get(statSync(path).ino) ?? Buffer.alloc(0) };
    });
    const reordered = ({ bytes, synced }: (typeof files)[number]): Buffer =>
      Buffer.concat([bytes.subarray(0, SECTOR_BYTES), synced.subarray(SECTOR_BYTES)]);
    return [
      new Map(files.map(({ name, bytes }) => [name, bytes])),
      new Map(files.map(({ name, synced }) => [name, synced])),
      new Map(files.map((file) => [file.name, reordered(file)])),
    ].filter((image, i, all) => all.findIndex((other) => isSame(image, other)) === i);
  }

  async #step(
    name: (typeof STEPS)[number],
    file: FileHandle,
    args: unknown[],
    run: (...args: unknown[]) => Promise<unknown>,
  ): Promise<unknown> {
    this.#cut();
    let rest = args;
    if (name === "writeFile") {
      const bytes = Buffer.from(args[0] as Uint8Array);
      const at = Math.floor(this.#random() * bytes.length);
      await run(bytes.subarray(0, at));
      this.#cut();
      if (this.#random() < this.failureShare)
        throw Object.assign(new Error("no space left"), { code: "ENOSPC" });
      rest = [bytes.subarray(at)];
    }
    // The images stand for the disk, so the test need not wait for the real one.
    const result = name.endsWith("sync") ? this.#noteSync(file) : await run(...rest);
    this.#cut();
    return result;
  }

  #noteSync(file: FileHandle): void {
    const { ino } = fstatSync(file.fd);
    for (const name of readdirSync(this.#folder)) {
      const path = join(this.#folder, name);
      if (statSync(path).ino === ino) this.#synced.set(ino, readFileSync(path));
    }
  }

  #cut(): void {
    for (const image of this.now())
      if (!this.#images.some((other) => isSame(image, other))) this.#images.push(image);
  }

  #names(): string[] {
    return readdirSync(this.#folder).filter((name) => !name.endsWith(".tmp"));
  }
}

function isSame(one: DiskImage, other: DiskImage): boolean {
  return (
    one.size === other.size && [...one].every(([name, bytes]) => other.get(name)?.equals(bytes))
  );
}
