import type { Socket } from "node:net";
import type { DeferredWork, WorkList } from "./io-batch.ts";
import { SharedBuffer } from "./shared-buffer.ts";

/** The memory for one direction of a batch. It is reused once no socket has bytes in it. */
export class BatchMemory extends SharedBuffer {
  readonly list: WorkList;
  used = 0;
  holders = 0;

  constructor(size: number, list: WorkList) {
    super(size);
    this.list = list;
  }

  hasRoom(length: number): boolean {
    return this.used + length <= this.whole.length && !this.list.isFull;
  }
}

/** The bytes of one socket that wait in the batch. Consecutive pieces are joined. */
export abstract class DeferredBytes implements DeferredWork {
  readonly #memory: BatchMemory;
  #from = 0;
  #to = 0;

  constructor(memory: BatchMemory) {
    this.#memory = memory;
  }

  /** Gets a range of the memory, which is valid only during the call. */
  protected abstract consume(from: number, to: number): void;

  get isEmpty(): boolean {
    return this.#to === 0;
  }

  /** @param length must be above 0, and fit the memory. @returns the position to which the caller copies its bytes */
  reserve(length: number): number {
    const memory = this.#memory;
    if (this.#to !== memory.used) this.flush();
    const at = memory.used;
    if (this.#to === 0) {
      this.#from = at;
      memory.holders++;
      memory.list.add(this);
    }
    this.#to = memory.used = at + length;
    return at;
  }

  flush(): void {
    const to = this.#to;
    if (to === 0) return;
    this.#to = 0;
    try {
      this.consume(this.#from, to);
    } finally {
      if (--this.#memory.holders === 0) this.#memory.used = 0;
    }
  }
}

export interface BatchedSocket extends Socket {
  deferredReads?: DeferredBytes;
  deferredWrites?: DeferredBytes;
}

/**
 * Lets a socket take part in batches. Its methods then flush the deferred bytes wherever the order matters, so that
 * other code can treat it as an ordinary socket.
 */
export function joinBatches(
  socket: BatchedSocket,
  reads: DeferredBytes,
  writes: DeferredBytes,
): void {
  socket.deferredReads = reads;
  socket.deferredWrites = writes;
  socket.push = push;
  socket.write = write;
  socket.end = end;
  socket.destroy = destroy;
}

/** Node reports the end of the input by pushing `null`. */
function push(this: BatchedSocket, chunk: unknown, encoding?: BufferEncoding): boolean {
  this.deferredReads?.flush();
  return Object.getPrototypeOf(this).push.call(this, chunk, encoding);
}

function write(this: BatchedSocket, ...args: unknown[]): boolean {
  this.deferredWrites?.flush();
  return Object.getPrototypeOf(this).write.apply(this, args);
}

function end(this: BatchedSocket, ...args: unknown[]): BatchedSocket {
  this.deferredWrites?.flush();
  return Object.getPrototypeOf(this).end.apply(this, args);
}

/** The peer's last bytes precede a network error. After a local decision to close, they are dropped like unread bytes. */
function destroy(this: BatchedSocket, error?: Error, ...rest: unknown[]): BatchedSocket {
  if (isTransportError(error)) this.deferredReads?.flush();
  this.deferredWrites?.flush();
  return Object.getPrototypeOf(this).destroy.call(this, error, ...rest);
}

/** Whether the kernel or OpenSSL has reported the error. Node 26 destroys a socket after a fatal TLS error. */
function isTransportError(error: unknown): boolean {
  return error instanceof Error && ("syscall" in error || "library" in error);
}
