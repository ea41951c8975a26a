import { BLOCK_BYTES, sharedBlockPool } from "../relay/block-pool.ts";
import type { WindowBudget } from "./window-budget.ts";

const NOTHING = Buffer.alloc(0);

/** Queues of at least this size use pooled blocks. Shorter queues use small blocks to limit waste. */
const MIN_POOLED_BYTES = 12 * 1024;

interface Block {
  readonly bytes: Buffer;
  readonly isPooled: boolean;
  from: number;
  to: number;
  next: Block | undefined;
}

/**
 * A queue of bytes, copied into blocks. Keeping each received buffer instead would cost hundreds of bytes of overhead,
 * and would retain whole read buffers. The buffers that it returns are valid only temporarily.
 */
export class ByteQueue {
  length = 0;
  readonly #budget: WindowBudget | undefined;
  readonly #isCleared: boolean;
  #first: Block | undefined;
  #last: Block | undefined;

  /**
   * @param budget is charged for the queued bytes
   * @param isCleared whether the owner always empties or clears the queue, which allows using pooled blocks
   */
  constructor(budget?: WindowBudget, isCleared = budget !== undefined) {
    this.#budget = budget;
    this.#isCleared = isCleared;
  }

  /** Appends a copy of a range of `bytes`. */
  add(bytes: Buffer, from: number, to: number): void {
    for (let at = from; at < to;) {
      const block = this.#blockWithRoom(to - at);
      const size = bytes.copy(block.bytes, block.to, at, to);
      block.to += size;
      at += size;
    }
    this.#resize(this.length + to - from);
  }

  /** Removes and returns the first bytes: at most `maxBytes`, and fewer at the end of a block. */
  take(maxBytes = BLOCK_BYTES): Buffer {
    const block = this.#first;
    if (block === undefined) return NOTHING;
    const piece = block.bytes.subarray(block.from, Math.min(block.to, block.from + maxBytes));
    block.from += piece.length;
    if (block.from === block.to) this.#drop(block);
    this.#resize(this.length - piece.length);
    return piece;
  }

  /** Yields all queued bytes without removing them. */
  *pieces(): Generator<Buffer> {
    for (let block = this.#first; block !== undefined; block = block.next) {
      yield block.bytes.subarray(block.from, block.to);
    }
  }

  clear(): void {
    while (this.#first !== undefined) this.#drop(this.#first);
    this.#resize(0);
  }

  #drop({ bytes, isPooled, next }: Block): void {
    if (isPooled) sharedBlockPool.release(bytes);
    this.#first = next;
    if (next === undefined) this.#last = undefined;
  }

  #blockWithRoom(byteCount: number): Block {
    const last = this.#last;
    if (last !== undefined && last.to < last.bytes.length) return last;
    const size = this.length + byteCount;
    const isPooled = this.#isCleared && size >= MIN_POOLED_BYTES;
    const bytes = isPooled
      ? sharedBlockPool.take()
      : Buffer.allocUnsafe(Math.min(BLOCK_BYTES, size));
    const block = { bytes, isPooled, from: 0, to: 0, next: undefined };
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
