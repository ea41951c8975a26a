import type { FileHandle } from "node:fs/promises";
import { MAX_REPLAYED_BYTES, ReplayBuffer } from "../http1/replay-buffer.ts";

/** Once the bodies of a process take this much memory, each one keeps at most `PIECE_BYTES` there. */
const MAX_MEMORY_BYTES = 64 * 2 ** 20;

/** The unit of reading from a spool. */
const PIECE_BYTES = MAX_REPLAYED_BYTES;

export type BodyFile = Pick<FileHandle, "appendFile" | "read" | "close">;

export interface SpoolLimits {
  /** The size up to which one body stays in memory. */
  readonly memory: number;
  /** The total size of the bodies that the process keeps on disk. */
  readonly disk: number;
}

/** The room that all bodies of a process take. */
export interface SpoolUsage {
  bodies: number;
  memoryBytes: number;
  diskBytes: number;
}

/** Stores one request body: in memory while it is short, and otherwise in a file. */
export class BodySpool {
  length = 0;
  readonly #limits: SpoolLimits;
  readonly #usage: SpoolUsage;
  readonly #openFile: () => Promise<BodyFile>;
  #file: Promise<BodyFile> | undefined;
  /** The end of the body, which is not in the file. */
  #tail = new ReplayBuffer();
  /** The parts between the file and the tail. They wait for the disk, or the disk has refused them. */
  readonly #unwritten: ReplayBuffer[] = [];
  /** The bytes that count against the disk limit, and those of them that are in the file. */
  #fileBytes = 0;
  #writtenBytes = 0;
  #writes: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(limits: SpoolLimits, usage: SpoolUsage, openFile: () => Promise<BodyFile>) {
    this.#limits = limits;
    this.#usage = usage;
    this.#openFile = openFile;
    usage.bodies += 1;
  }

  /**
   * Copies a part of the body. A part that finds no room on the disk stays in memory.
   * @returns `no-room` if the disk limit is used up; a promise, which rejects if the disk fails, to wait for before adding more
   */
  add(part: Buffer): "no-room" | Promise<void> | undefined {
    const [usage, tail] = [this.#usage, this.#tail];
    tail.add(part);
    this.length += part.length;
    usage.memoryBytes += part.length;
    const isTight = usage.memoryBytes > MAX_MEMORY_BYTES || this.#file !== undefined;
    if (
      tail.length <= Math.min(this.#limits.memory, isTight ? PIECE_BYTES : Number.POSITIVE_INFINITY)
    )
      return undefined;
    if (usage.diskBytes + tail.length > this.#limits.disk) return "no-room";
    this.#tail = new ReplayBuffer();
    this.#fileBytes += tail.length;
    usage.diskBytes += tail.length;
    this.#file ??= this.#openFile();
    const file = this.#file;
    this.#unwritten.push(tail);
    this.#writes = this.#writes.then(async () => {
      await (await file).appendFile(tail.bytes);
      this.#writtenBytes += tail.length;
      this.#free(this.#unwritten.splice(0, 1));
    });
    return this.#writes;
  }

  /** Resolves when all parts are stored. */
  stored(): Promise<void> {
    return this.#writes;
  }

  /** Returns the next piece of the body, which is valid until `close`. Call it only after `stored` has settled. */
  async read(position: number): Promise<Buffer> {
    const inMemory = position - this.#writtenBytes;
    if (inMemory >= 0 || this.#file === undefined) return this.#readMemory(inMemory);
    const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, -inMemory));
    const { bytesRead } = await (await this.#file).read(piece, 0, piece.length, position);
    if (bytesRead === 0) throw new Error("the file is shorter than the body");
    return piece.subarray(0, bytesRead);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const usage = this.#usage;
    usage.bodies -= 1;
    usage.diskBytes -= this.#fileBytes;
    this.#free([this.#tail]);
    if (this.#file === undefined) return;
    // The request has ended, so a failure here has no one to be reported to.
    const ignore = (): void => undefined;
    void this.#writes
      .catch(ignore)
      .then(async () => {
        this.#free(this.#unwritten.splice(0));
        await (await this.#file)?.close();
      })
      .catch(ignore);
  }

  #readMemory(offset: number): Buffer {
    let at = offset;
    for (const part of this.#unwritten) {
      if (at < part.length) return part.bytes.subarray(at, at + PIECE_BYTES);
      at -= part.length;
    }
    return this.#tail.bytes.subarray(at, at + PIECE_BYTES);
  }

  #free(parts: readonly ReplayBuffer[]): void {
    for (const part of parts) {
      this.#usage.memoryBytes -= part.length;
      part.clear();
    }
  }
}
