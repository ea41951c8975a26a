import type { WindowBudget } from "./window-budget.ts";

const NOTHING = Buffer.alloc(0);

/** Blocks grow with the queue up to this size, which limits the unused room at both of its ends. */
const MAX_BLOCK_BYTES = 64 * 1024;

interface Block {
  readonly bytes: Buffer;
  from: number;
  to: number;
  next: Block | undefined;
}

/**
 * A queue of bytes, copied into blocks that are never overwritten. Keeping the received pieces would cost hundreds of
 * bytes for each, and keep the whole read buffers in memory.
 */
export class HeldBytes {
  length = 0;
  readonly #budget: WindowBudget | undefined;
  #first: Block | undefined;
  #last: Block | undefined;

  /** @param budget is charged for the queue, which must then be emptied or cleared. */
  constructor(budget?: WindowBudget) {
    this.#budget = budget;
  }

  /** @param bytes are borrowed: copy what you keep. */
  add(bytes: Buffer, from: number, to: number): void {
    for (let at = from; at < to; ) {
      const block = this.#blockWithRoom(to - at);
      const size = bytes.copy(block.bytes, block.to, at, to);
      block.to += size;
      at += size;
    }
    this.#resize(this.length + to - from);
  }

  /** Removes and returns the first bytes: at most `maxBytes`, and fewer at the end of a block. */
  take(maxBytes = MAX_BLOCK_BYTES): Buffer {
    const block = this.#first;
    if (block === undefined) return NOTHING;
    const piece = block.bytes.subarray(block.from, Math.min(block.to, block.from + maxBytes));
    block.from += piece.length;
    if (block.from === block.to) this.#first = block.next;
    if (this.#first === undefined) this.#last = undefined;
    this.#resize(this.length - piece.length);
    return piece;
  }

  /** All bytes, which stay in the queue. */
  *pieces(): Generator<Buffer> {
    for (let block = this.#first; block !== undefined; block = block.next) {
      yield block.bytes.subarray(block.from, block.to);
    }
  }

  clear(): void {
    this.#first = undefined;
    this.#last = undefined;
    this.#resize(0);
  }

  #blockWithRoom(byteCount: number): Block {
    const last = this.#last;
    if (last !== undefined && last.to < last.bytes.length) return last;
    const bytes = Buffer.allocUnsafe(Math.min(MAX_BLOCK_BYTES, this.length + byteCount));
    const block = { bytes, from: 0, to: 0, next: undefined };
    if (last === undefined) this.#first = block;
    else last.next = block;
    this.#last = block;
    return block;
  }

  #resize(length: number): void {
    this.#budget?.resized(this.length, length);
    this.length = length;
  }
}
