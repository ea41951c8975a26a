import { explainStreamError } from "../../../../shared/nats/jetstream-trouble.ts";
import { withNatsTimeout } from "../../../../shared/nats/within-time.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import type { BucketStream, StreamConfigAndState, StreamMessage } from "../bucket-stream.ts";

/** Short enough to notice a missed change within a second (two intervals), which leaves a second to fetch it. */
export const POLL_INTERVAL_MS = 500;

/** Limits the wait for a watch to start, in case its connection has closed. NATS requests time out much earlier. */
const WATCH_TIMEOUT_MS = 10_000;

interface FeedOptions {
  readonly stream: Pick<BucketStream, "follow" | "peek" | "after">;
  readonly clock: Clock;
  /** Detects a recreated stream, from which the feed must not fetch. */
  readonly isSameStream: (facts: StreamConfigAndState) => boolean;
  readonly listener: (message: StreamMessage, isLast: boolean) => void;
}

/**
 * Delivers each message of a stream once and in order. NATS places a watch on a random server, where it can end
 * without notice. While the watch is quiet, the feed therefore polls the stream's leader and fetches missing messages.
 */
export class StreamFeed {
  /** The latest revision that the watch itself has reported. */
  pushedRevision = 0;
  readonly #options: FeedOptions;
  /** Every message up to this revision has been delivered, or no longer exists. */
  #revision = 0;
  #isWatchActive = false;
  #isFetching = false;
  #isStopped = false;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  /** Rejects when NATS refuses the watch. @returns a function that stops the feed */
  async start(): Promise<() => void> {
    const { stream, clock } = this.#options;
    const watch = stream.follow((message, isLast) => {
      this.pushedRevision = message.revision;
      this.#isWatchActive ||= message.revision > this.#revision;
      this.#deliver(message, isLast);
    });
    const stopPolling = repeatEvery(clock, POLL_INTERVAL_MS, () => {
      // The next poll retries, and NatsStore reports a lasting outage.
      if (!this.#isWatchActive) this.#poll().catch(() => undefined);
      this.#isWatchActive = false;
    });
    const stop = (): void => {
      this.#isStopped = true;
      stopPolling();
      watch.then((stopWatch) => stopWatch()).catch(() => undefined);
    };
    try {
      await withNatsTimeout(watch, WATCH_TIMEOUT_MS, clock, "starting the watch");
    } catch (error) {
      // NATS keeps assigning watches to a crashed server for minutes, while the stream itself works.
      if (explainStreamError(error).kind === "no-quorum") return stop;
      stop();
      throw error;
    }
    return stop;
  }

  /** Polls may overlap, so that a request that is lost in an election does not delay the next one. */
  async #poll(): Promise<void> {
    const facts = await this.#options.stream.peek();
    if (this.#isFetching || facts.lastRevision <= this.#revision) return;
    if (!this.#options.isSameStream(facts)) return;
    this.#isFetching = true;
    try {
      await this.#fetchUpTo(facts.lastRevision);
    } finally {
      this.#isFetching = false;
    }
  }

  async #fetchUpTo(lastRevision: number): Promise<void> {
    const { stream } = this.#options;
    let message = await stream.after(this.#revision);
    while (message !== undefined && !this.#isStopped) {
      // The stream's last message may have been deleted, so only the next read shows where the stream ends.
      const revision = Math.max(message.revision, this.#revision);
      const next = revision < lastRevision ? await stream.after(revision) : undefined;
      this.#deliver(message, next === undefined);
      message = next;
    }
  }

  #deliver(message: StreamMessage, isLast: boolean): void {
    if (this.#isStopped || message.revision <= this.#revision) return;
    this.#revision = message.revision;
    this.#options.listener(message, isLast);
  }
}
