/** Up to this many streams to one agent open without pacing. */
const UNPACED_STREAMS = 256;

/** A confirmation that is this much later than the network explains has waited for a busy event loop. */
const MAX_LAG_MS = 20;

/**
 * Opens streams to another agent only as fast as that agent confirms them promptly. A slow application then gets as many streams
 * as it needs. The backlog of an overloaded agent stays in the caller's pool, where a request that gives up costs that agent nothing.
 */
export class StreamPace {
  #window = 1;
  #fastestMs = Number.POSITIVE_INFINITY;

  /** How many streams may await their confirmation. */
  maxOpening(streamCount: number): number {
    return streamCount < UNPACED_STREAMS ? UNPACED_STREAMS : this.#window;
  }

  confirmed(afterMs: number): void {
    this.#fastestMs = Math.min(this.#fastestMs, afterMs);
    const isPrompt = afterMs <= 2 * this.#fastestMs + MAX_LAG_MS;
    this.#window = isPrompt ? Math.min(UNPACED_STREAMS, this.#window + 1) : 1;
  }
}
