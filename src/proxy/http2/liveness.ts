/** An endpoint is probed after this much silence, for a client that uses keepalive. */
export const KEEPALIVE_SILENCE_MS = 5_000;

/** Source: the default keepalive timeout of gRPC's libraries. */
export const PROBE_TIMEOUT_MS = 20_000;

/** Distinguishes a frozen endpoint from an endpoint whose streams are only idle. */
export class LivenessMonitor {
  silentMs = 0;
  /** Value of `silentMs` when the probe was sent. */
  #probedAtMs: number | undefined;

  /** Resets the silence. Called when the endpoint sends something, or when nothing is expected from it. */
  heard(): void {
    this.silentMs = 0;
    this.#probedAtMs = undefined;
  }

  /** Decides whether to probe, wait or give up after the endpoint was silent for longer than a stream allows. */
  check(): "probe" | "wait" | "give-up" {
    if (this.#probedAtMs === undefined) {
      this.#probedAtMs = this.silentMs;
      return "probe";
    }
    return this.silentMs - this.#probedAtMs < PROBE_TIMEOUT_MS ? "wait" : "give-up";
  }
}

/** A lower bound of the silence that the streams of a connection allow, so that quiet streams need no regular visit. */
export class AllowedSilence {
  #leastMs = Number.POSITIVE_INFINITY;
  #starts = ClientKeepalive.starts;

  /** Call for each new stream. */
  lowerTo(maxSilenceMs: number): void {
    if (maxSilenceMs < this.#leastMs) this.#leastMs = maxSilenceMs;
  }

  /** Whether the silence is too long for a stream. @param streams is read only if the bound cannot rule that out */
  isExceeded(
    silentMs: number,
    streams: { values(): Iterable<{ readonly maxSilenceMs: number }> },
  ): boolean {
    const mayHaveKeepalive =
      this.#starts !== ClientKeepalive.starts && silentMs >= KEEPALIVE_SILENCE_MS;
    if (silentMs < this.#leastMs && !mayHaveKeepalive) return false;
    this.#starts = ClientKeepalive.starts;
    this.#leastMs = Number.POSITIVE_INFINITY;
    for (const { maxSilenceMs } of streams.values()) this.lowerTo(maxSilenceMs);
    return this.#leastMs <= silentMs;
  }
}

/** How long a client's probe counts as keepalive: long enough for this agent's own probes to time out. */
const PROBED_FOR_MS = KEEPALIVE_SILENCE_MS + PROBE_TIMEOUT_MS + 5_000;

/**
 * Tracks whether a client sends keepalive pings. The agent answers those pings itself, so it must detect frozen
 * endpoints for such a client. A client without keepalive expects to keep waiting for a busy or paused endpoint.
 */
export class ClientKeepalive {
  /** Counts how often a client of this process has begun to use keepalive, which shortens the silence of its streams. */
  static starts = 0;
  #leftMs = 0;
  #sentBytes = 0;

  get isUsed(): boolean {
    return this.#leftMs > 0;
  }

  /** Records a client's ping. A ping after new data only measures bandwidth. @param sentBytes the total sent so far */
  pinged(sentBytes: number): void {
    if (sentBytes === this.#sentBytes) this.#extend(Number.POSITIVE_INFINITY);
    this.#sentBytes = sentBytes;
  }

  /** Records a liveness probe from the client. Only agents send probes, on behalf of their own clients. */
  probed(): void {
    this.#extend(PROBED_FOR_MS);
  }

  waited(elapsedMs: number): void {
    this.#leftMs -= elapsedMs;
  }

  #extend(forMs: number): void {
    if (!this.isUsed) ClientKeepalive.starts++;
    this.#leftMs = Math.max(this.#leftMs, forMs);
  }
}
