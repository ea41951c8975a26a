import { DEFAULT_WINDOW } from "./frames.ts";
import { MAX_STREAM_WINDOW, type WindowBudget } from "./window-budget.ts";

/** The window grows if half of it is used within this many round trips. Source: QUIC in Chromium. */
const GROW_BELOW_ROUND_TRIPS = 2;

/**
 * The window shrinks if half of it lasts longer than this many round trips. The value is far from the growth threshold,
 * so that steady transfers keep a stable window.
 */
const SHRINK_ABOVE_ROUND_TRIPS = 16;

/** The minimum assumed round trip time. On loopback, an event loop turn takes longer than the network. */
const MIN_ROUND_TRIP_MS = 1;

/** The factor that shrinks the initial window after a stream needed less. About 30 small streams restore the default. */
const INITIAL_WINDOW_DECAY = 7 / 8;

/** A stream's speed is measured only after this many bytes, so that small messages need no clock read. */
const SMALL_BYTES = 8 * 1024;

export class Http2LinkStats {
  /** The round trip time; 0 until it is measured. */
  roundTripMs = 0;
  /** The window size that recent streams needed. New streams start with it, which saves the round trips to grow it. */
  initialWindow = DEFAULT_WINDOW;
  readonly #createdAtMs = this.nowMs();

  nowMs(): number {
    return performance.now();
  }

  /** Called for each SETTINGS ACK. The first one gives the round trip time, measured from the connection's start. */
  acknowledged(): void {
    this.roundTripMs ||= Math.max(MIN_ROUND_TRIP_MS, this.nowMs() - this.#createdAtMs);
  }
}

/**
 * How much a peer may send on one stream. The window tracks the bandwidth-delay product of the forwarded data, so it
 * grows only while the data's recipient keeps reading.
 */
export class ReceiveWindow {
  size = DEFAULT_WINDOW;
  readonly #link: Http2LinkStats;
  readonly #budget: WindowBudget;
  /** Bytes that the peer may send now. */
  #left = DEFAULT_WINDOW;
  #receivedBytes = 0;
  /** The bytes forwarded since the last window update. `#sinceMs` is the time of that update. */
  #uncredited = 0;
  #sinceMs = 0;

  constructor(link: Http2LinkStats, budget: WindowBudget) {
    this.#link = link;
    this.#budget = budget;
  }

  /** Called when the stream opens. @returns the WINDOW_UPDATE increment to send, or 0 for none */
  open(): number {
    const { initialWindow } = this.#link;
    if (initialWindow === DEFAULT_WINDOW) return 0;
    const increment = this.#resize(initialWindow);
    this.#left += increment;
    return increment;
  }

  /** @returns `false` if the peer has exceeded its window. */
  take(byteCount: number): boolean {
    const wasSmall = this.#receivedBytes < SMALL_BYTES;
    this.#receivedBytes += byteCount;
    if (wasSmall && this.#receivedBytes >= SMALL_BYTES) this.#sinceMs = this.#link.nowMs();
    this.#left -= byteCount;
    return this.#left >= 0;
  }

  /** Counts forwarded bytes. @returns the WINDOW_UPDATE increment, or 0 until half of the window has been forwarded */
  credit(byteCount: number): number {
    this.#uncredited += byteCount;
    const forwarded = this.#uncredited;
    if (forwarded < this.size >> 1) return 0;
    const nowMs = this.#link.nowMs();
    const increment = forwarded + this.#resize(this.#nextSize(nowMs - this.#sinceMs));
    this.#uncredited = 0;
    this.#sinceMs = nowMs;
    this.#left += increment;
    return increment;
  }

  /** Called once, when the stream closes. */
  close(): void {
    const link = this.#link;
    if (this.size === DEFAULT_WINDOW && link.initialWindow === DEFAULT_WINDOW) return;
    const needed = Math.min(this.size, this.#receivedBytes);
    const decayed = Math.floor(link.initialWindow * INITIAL_WINDOW_DECAY);
    link.initialWindow = Math.max(DEFAULT_WINDOW, needed, decayed);
    this.#resize(DEFAULT_WINDOW);
  }

  #nextSize(elapsedMs: number): number {
    const { roundTripMs } = this.#link;
    if (elapsedMs < roundTripMs * GROW_BELOW_ROUND_TRIPS) return this.size * 2;
    if (elapsedMs <= roundTripMs * SHRINK_ABOVE_ROUND_TRIPS) return this.size;
    // Shrink by at most half, because the window can shrink only by withholding credit for the data just forwarded.
    return Math.max(DEFAULT_WINDOW, this.size - (this.size >> 1));
  }

  /** Resizes the window. It takes at most half of the free budget, to leave some for later streams. @returns the change */
  #resize(wanted: number): number {
    const size = Math.min(wanted, MAX_STREAM_WINDOW, this.size + (this.#budget.freeBytes >> 1));
    const change = size - this.size;
    this.#budget.resized(this.size, size);
    this.size = size;
    return change;
  }
}
