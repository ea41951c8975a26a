export interface WindowOptions<Slice> {
  readonly sliceMs: number;
  /** The number of complete slices that are kept in addition to the current slice. */
  readonly pastSlices: number;
  readonly newSlice: () => Slice;
}

/** Knows the periods whose reports were late or lost. */
export interface Gaps {
  unknownMs(fromMs: number, nowMs: number): number;
}

/**
 * Divides recent time into equal slices, each with its own counters. Expiry is evaluated on each read, so an idle
 * window becomes empty. A slice that was never written uses no memory.
 */
export class SlidingWindow<Slice> {
  readonly #options: WindowOptions<Slice>;
  readonly #originMs: number;
  #entries: { readonly index: number; readonly slice: Slice }[] = [];

  /** @param originMs the time at which a slice begins. Windows with the same origin expire their slices together. */
  constructor(options: WindowOptions<Slice>, originMs: number = 0) {
    this.#options = options;
    this.#originMs = originMs;
  }

  current(nowMs: number): Slice {
    const index = this.#indexAt(nowMs);
    const last = this.#entries.at(-1);
    if (last !== undefined && last.index >= index) return last.slice;
    const slice = this.#options.newSlice();
    const kept = this.#entries.filter((entry) => entry.index >= index - this.#options.pastSlices);
    this.#entries = [...kept, { index, slice }];
    return slice;
  }

  /** Returns the slices that have not expired, oldest first. */
  slices(nowMs: number): Slice[] {
    const first = this.#indexAt(nowMs) - this.#options.pastSlices;
    return this.#entries.filter(({ index }) => index >= first).map(({ slice }) => slice);
  }

  startMs(nowMs: number): number {
    const { sliceMs, pastSlices } = this.#options;
    return this.#originMs + (this.#indexAt(nowMs) - pastSlices) * sliceMs;
  }

  /** Returns the divisor for rates: the window's length in seconds, without gaps and time before `sinceMs`, and at least 1. */
  seconds(nowMs: number, sinceMs: number, gaps?: Gaps): number {
    const fromMs = Math.max(sinceMs, this.startMs(nowMs));
    return Math.max(1, (nowMs - fromMs - (gaps?.unknownMs(fromMs, nowMs) ?? 0)) / 1_000);
  }

  #indexAt(nowMs: number): number {
    return Math.floor((nowMs - this.#originMs) / this.#options.sliceMs);
  }
}
