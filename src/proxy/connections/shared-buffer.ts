/** The number of cached views. Each uses about 100 bytes. */
const KEPT_VIEWS = 256;

/** Memory that many connections use in turn. Each user must be done with its bytes before the next use. */
export class SharedBuffer {
  readonly whole: Buffer;
  readonly #views: Buffer[];

  constructor(size: number) {
    this.whole = Buffer.allocUnsafeSlow(size);
    this.#views = Array.from({ length: KEPT_VIEWS }, () => this.whole);
  }

  /** Returns a view of the first bytes. Views are reused, because creating one costs more than copying a typical message. */
  first(length: number): Buffer {
    const slot = length % KEPT_VIEWS;
    const known = this.#views[slot];
    if (known?.length === length) return known;
    const view = this.whole.subarray(0, length);
    this.#views[slot] = view;
    return view;
  }
}
