/** The maximum plaintext size of a TLS record. Source: RFC 8446, 5.1. */
const RECORD_BYTES = 16 * 1024;

/** The shared buffer for joined records. Small enough to fit into the `writeBorrowedBytes` buffer with HTTP headers. */
const GATHERED = Buffer.allocUnsafeSlow(7 * RECORD_BYTES);

/** The only connection with bytes in `GATHERED`. `length` is the number of those bytes. */
let holder: TlsRecordBatcher | undefined;
let length = 0;
let isFlushDue = false;

function flushAtEndOfTurn(): void {
  isFlushDue = false;
  holder?.flush();
}

/**
 * Joins the TLS records that Node decrypts from one read. Node reports each record separately, and forwarding each with
 * its own system call would cost more than the decryption.
 */
export class TlsRecordBatcher {
  readonly #received: (bytes: Buffer) => boolean;
  readonly #pause: () => void;

  /** @param received gets bytes that are valid only during the call, and returns `false` to pause */
  constructor(received: (bytes: Buffer) => boolean, pause: () => void) {
    this.#received = received;
    this.#pause = pause;
  }

  /** @param record valid only during the call. @returns `false` to pause */
  add(record: Buffer): boolean {
    if (holder !== this || record.length > RECORD_BYTES) holder?.flush();
    // A full record is usually followed by another record.
    const isLast = record.length < RECORD_BYTES;
    if (holder === undefined && (isLast || record.length > RECORD_BYTES))
      return this.#received(record);
    if (length + record.length > GATHERED.length) this.flush();
    holder = this;
    length += record.copy(GATHERED, length);
    if (isLast) return this.#deliver();
    if (!isFlushDue) setImmediate(flushAtEndOfTurn);
    isFlushDue = true;
    return true;
  }

  /** Delivers buffered records. Call it before forwarding the connection's end or error. */
  flush(): void {
    if (holder === this && !this.#deliver()) this.#pause();
  }

  #deliver(): boolean {
    const bytes = GATHERED.subarray(0, length);
    holder = undefined;
    length = 0;
    return this.#received(bytes);
  }
}
