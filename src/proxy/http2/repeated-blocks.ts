import { startsWithBytes } from "./copy-bytes.ts";
import type { HeaderReader } from "./header-reader.ts";
import { RequestHeaderBlock } from "./request-block.ts";
import type { ForwardingHeaderBuilder } from "./request-origin.ts";

/** The size limit for a cached block. Longer blocks are rare, and seldom repeated. */
const MAX_KEPT_BYTES = 1_024;

/** Reads a client's header blocks, and caches the latest, because most clients repeat it. Parsed blocks are immutable. */
export class CachingRequestBlockReader {
  readonly #reader: HeaderReader;
  readonly #origin: ForwardingHeaderBuilder;
  #last: Buffer | undefined;
  #block: RequestHeaderBlock | undefined;
  #tableChangeCount = 0;

  constructor(reader: HeaderReader, origin: ForwardingHeaderBuilder) {
    this.#reader = reader;
    this.#origin = origin;
  }

  read(bytes: Buffer, from: number, to: number): RequestHeaderBlock | undefined {
    const reader = this.#reader;
    const before = reader.tableChangeCount;
    if (
      this.#block !== undefined &&
      before === this.#tableChangeCount &&
      this.#isLast(bytes, from, to)
    )
      return this.#block;
    const block = RequestHeaderBlock.read(reader, bytes, from, to, this.#origin);
    const isLasting = before === reader.tableChangeCount && to - from <= MAX_KEPT_BYTES;
    if (block !== undefined && isLasting) {
      this.#block = block;
      this.#last = Buffer.from(bytes.subarray(from, to));
      this.#tableChangeCount = before;
    }
    return block;
  }

  #isLast(bytes: Buffer, from: number, to: number): boolean {
    const last = this.#last;
    return last?.length === to - from && startsWithBytes(bytes, from, to, last);
  }
}
