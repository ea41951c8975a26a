import type { Http2Session } from "node:http2";
import type { AdmissionQueue } from "../../core/admission-queue.ts";

/** The limit on streams per connection. An agent needs two; benchmarks and simulators open more. */
export const MAX_CONCURRENT_STREAMS = 1_000;

/** A connection may be suspended at this many queued calls. Normal agents and services never have as many. */
const MANY_WAITING = 32;

const SUSPEND_ABOVE_MS = 500;
const RESUME_EVERY_MS = 20;
const MAX_SUSPENDED_MS = 10_000;

type Backlog = Pick<AdmissionQueue, "backlogMs" | "stats">;

/**
 * Throttles connections that flood the call queue. Rejecting a call costs Node almost as much as serving it, so the
 * connection's stream limit is set to 0 instead. Open streams continue, and new calls wait in the client.
 * Source: RFC 9113, 6.5.2.
 */
export class SuspendedConnections {
  readonly #queue: Backlog;
  readonly #waiting = new WeakMap<Http2Session, number>();
  /** When each suspended connection was suspended, oldest first. */
  readonly #sinceMs = new Map<Http2Session, number>();
  #emptyChecks = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(queue: Backlog) {
    this.#queue = queue;
  }

  /** Counts a call that enters or leaves the queue. */
  count(session: Http2Session, change: 1 | -1): void {
    const waiting = (this.#waiting.get(session) ?? 0) + change;
    this.#waiting.set(session, waiting);
    if (
      waiting < MANY_WAITING ||
      this.#sinceMs.has(session) ||
      this.#queue.backlogMs <= SUSPEND_ABOVE_MS
    )
      return;
    this.#sinceMs.set(session, performance.now());
    allowStreams(session, 0);
    this.#timer ??= setInterval(() => this.#resumeSome(), RESUME_EVERY_MS).unref();
  }

  #resumeSome(): void {
    // Wait for two checks that find the queue empty, because the calls of a resumed connection take a moment to arrive.
    this.#emptyChecks = this.#queue.stats.waiting === 0 ? this.#emptyChecks + 1 : 0;
    for (const [session, sinceMs] of this.#sinceMs) {
      if (this.#emptyChecks < 2 && performance.now() - sinceMs < MAX_SUSPENDED_MS) return;
      this.#sinceMs.delete(session);
      allowStreams(session, MAX_CONCURRENT_STREAMS);
      this.#emptyChecks = 0;
    }
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

function allowStreams(session: Http2Session, maxConcurrentStreams: number): void {
  if (!session.destroyed) session.settings({ maxConcurrentStreams });
}
