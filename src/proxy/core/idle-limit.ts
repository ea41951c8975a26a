/**
 * Servers close idle connections after as little as 1 s, and need not announce that. Their timer also starts before the
 * caller has read the response.
 */
const INITIAL_LIMIT_MS = 500;

/** A server also closes idle connections when it reloads, which must not end all reuse. */
const MIN_LIMIT_MS = 20;

/** The caller learns of a close only after a network delay, and after the work that its event loop has queued. */
const MARGIN_MS = 2_000;

/**
 * Decides for how long a connection may have been idle when it gets a request that cannot be repeated. If the server
 * closed the connection at that moment, the request would fail, because a close looks the same as a crash after reading.
 */
export class IdleLimit {
  #limitMs = INITIAL_LIMIT_MS;
  /** Only TLS makes a new connection so expensive that it pays to learn the server's timeout. */
  readonly learns: boolean;

  constructor(hasTls: boolean) {
    this.learns = hasTls;
  }

  allows(idleMs: number): boolean {
    return idleMs <= this.#limitMs;
  }

  /** Records that the server has closed an idle connection. */
  closedAfter(idleMs: number): void {
    this.#limitMs = Math.min(this.#limitMs, Math.max(MIN_LIMIT_MS, idleMs / 2));
  }

  /**
   * Records that the server has kept a connection open.
   * @param seconds counted by a timer. A clock would include a pause of this process, after which a close is not yet known.
   */
  survived(seconds: number): void {
    if (this.learns) this.#limitMs = Math.max(this.#limitMs, seconds * 1_000 - MARGIN_MS);
  }
}
