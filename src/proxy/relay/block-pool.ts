export const BLOCK_BYTES = 32 * 1024;

/** A block that has been unused for this long is freed. */
const IDLE_MS = 5_000;

/**
 * A pool of buffers for data that waits for a slow reader. Blocks are resizable ArrayBuffers, which V8 maps directly,
 * because memory from malloc would stay in the process after a burst.
 */
export class BlockPool {
  readonly blockBytes: number;
  readonly #free: Buffer[] = [];
  #returned: Buffer[] = [];
  /** The lowest number of free blocks since the pool last dropped its unused blocks. */
  #unusedCount = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(blockBytes = BLOCK_BYTES) {
    this.blockBytes = blockBytes;
  }

  take(): Buffer {
    const block = this.#free.pop();
    this.#unusedCount = Math.min(this.#unusedCount, this.#free.length);
    return block ?? newBlock(this.blockBytes);
  }

  /** Returns a block to the pool. Its bytes stay valid until the current event loop callback returns. */
  release(block: Buffer): void {
    if (this.#returned.push(block) === 1) process.nextTick(this.#collect);
  }

  readonly #collect = (): void => {
    for (const block of this.#returned) this.#free.push(block);
    this.#returned = [];
    this.#timer ??= setTimeout(this.#trim, IDLE_MS).unref();
  };

  readonly #trim = (): void => {
    for (const { buffer } of this.#free.splice(0, this.#unusedCount))
      if (buffer instanceof ArrayBuffer && buffer.resizable) buffer.resize(0);
    this.#unusedCount = this.#free.length;
    this.#timer = this.#free.length > 0 ? setTimeout(this.#trim, IDLE_MS).unref() : undefined;
  };
}

function newBlock(size: number): Buffer {
  try {
    const memory = new ArrayBuffer(size, { maxByteLength: size });
    return Buffer.from(memory, 0, size);
  } catch {
    // Fall back to a plain buffer, because Linux limits a process's memory mappings.
    return Buffer.allocUnsafeSlow(size);
  }
}

export const sharedBlockPool = new BlockPool();
