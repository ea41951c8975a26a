/** The most that one TLS record holds. Source: RFC 8446, 5.1. */
const RECORD_BYTES = 16 * 1024;

/** Leaves room for a head in the buffer of `writeLent`. */
const GATHERED = Buffer.allocUnsafeSlow(7 * RECORD_BYTES);

/** The one connection that has bytes in `GATHERED`, and how many. */
let holder: RecordGatherer | undefined;
let length = 0;
let isFlushDue = false;

function flushAtEndOfTurn(): void {
  isFlushDue = false;
  holder?.flush();
}

/**
 * Joins the records that Node decrypts from one read. It reports each by itself, and each would become a system call
 * towards the client, which costs more than the decryption.
 */
export class RecordGatherer {
  readonly #received: (bytes: Buffer) => boolean;
  readonly #pause: () => void;

  /** @param received gets borrowed bytes, and returns `false` to pause */
  constructor(received: (bytes: Buffer) => boolean, pause: () => void) {
    this.#received = received;
    this.#pause = pause;
  }

  /** @param record is borrowed. @returns `false` to pause */
  add(record: Buffer): boolean {
    if (holder !== this || record.length > RECORD_BYTES) holder?.flush();
    // A full record is mostly followed by another one.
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

  /** Call it before the end or the failure of the connection is passed on. */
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
