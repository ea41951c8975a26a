export const BLOCK_BYTES = 32 * 1024;

/** A block that was not needed for this long goes back to the system. */
const IDLE_MS = 5_000;

/**
 * Memory for data that waits for a slow reader. Blocks are resizable buffers, which V8 maps by itself: what malloc has
 * handed out during a burst stays in the process.
 */
export class BlockPool {
  readonly blockBytes: number;
  readonly #free: Buffer[] = [];
  #returned: Buffer[] = [];
  /** The fewest free blocks since the last trim. */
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

  /** Its bytes stay valid until the present callback of the event loop has returned. */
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
    // Linux limits the mappings of a process.
    return Buffer.allocUnsafeSlow(size);
  }
}

export const blocks = new BlockPool();
