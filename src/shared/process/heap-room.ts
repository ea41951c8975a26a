import { constants, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { readHeapLimit } from "./heap-limit.ts";
import { collectAllGarbage } from "./v8-flags.ts";

/** V8 aborts a process whose live objects stay above 80 % of the limit, once it spends most of its time collecting. */
const USABLE_SHARE = 0.75;

/** The pauses between forced collections grow, because each one stops the process. */
const RECHECK_MS = { first: 5_000, max: 300_000 };

/** How much of the heap that long-lived data may use is in use. */
export interface HeapRoom {
  readonly liveBytes: number;
  readonly usableBytes: number;
  readonly isLow: boolean;
}

/** Measures the heap after each full collection, because at any other time it holds an unknown amount of garbage. */
export class HeapRoomMeter implements HeapRoom {
  liveBytes = 0;
  usableBytes = USABLE_SHARE * readHeapLimit().heapLimitBytes;
  readonly #observer = new PerformanceObserver((list) => {
    const kinds = list
      .getEntries()
      .map((entry) => (entry as { detail?: { kind?: number } }).detail?.kind);
    const isFull = kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR);
    if (!isFull) return;
    this.liveBytes = getHeapStatistics().used_heap_size;
    this.usableBytes = USABLE_SHARE * readHeapLimit().heapLimitBytes;
    clearTimeout(this.#timer);
    if (this.isLow) this.#timer = setTimeout(() => this.#recheck(), this.#recheckMs).unref();
    else this.#recheckMs = RECHECK_MS.first;
  });
  #timer: NodeJS.Timeout | undefined;
  #recheckMs = RECHECK_MS.first;

  constructor() {
    this.#observer.observe({ type: "gc" });
  }

  get isLow(): boolean {
    return this.liveBytes >= this.usableBytes;
  }

  stop(): void {
    this.#observer.disconnect();
    clearTimeout(this.#timer);
  }

  /** A quiet process may not collect for a long time, and would keep reporting a peak that has passed. */
  #recheck(): void {
    this.#recheckMs = Math.min(2 * this.#recheckMs, RECHECK_MS.max);
    collectAllGarbage("regular");
  }
}
