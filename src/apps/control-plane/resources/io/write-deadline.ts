import type { Clock } from "../../../../shared/timing/clock.ts";

/** The CLI waits 5 s for a write. The rest of that time is for connecting and responding, even on a busy machine. */
const DEADLINE_MS = 3_500;

/** The delay before a slow write probes the stream. It leaves the probe its 1.5 s timeout before the deadline. */
const PROBE_AFTER_MS = 1_750;

/**
 * Aborts a failing write in time for the caller to receive the cause. A write makes many JetStream requests, so request
 * timeouts do not limit its duration. A write that is only slow, for example because it must first read a large stream,
 * may exceed the deadline.
 */
export class WriteDeadline {
  #cause: unknown;
  #isDue = false;
  readonly #expiry = Promise.withResolvers<undefined>();
  readonly #timers: readonly (() => void)[];

  /** @param probe a request that distinguishes a slow write from an unavailable stream */
  constructor(clock: Clock, probe: () => Promise<unknown>) {
    this.#timers = [
      clock.after(PROBE_AFTER_MS, () => {
        if (this.#cause === undefined) probe().catch((error: unknown) => this.recordFailure(error));
      }),
      clock.after(DEADLINE_MS, () => {
        this.#isDue = true;
        if (this.isExpired) this.#expiry.resolve(undefined);
      }),
    ];
  }

  get cause(): unknown {
    return this.#cause;
  }

  get isExpired(): boolean {
    return this.#isDue && this.#cause !== undefined;
  }

  recordFailure(error: unknown): void {
    this.#cause = error;
    if (this.isExpired) this.#expiry.resolve(undefined);
  }

  /** Settles with `write`, or resolves with `undefined` when the deadline expires first. */
  async limit<T>(write: Promise<T>): Promise<T | undefined> {
    try {
      return await Promise.race([write, this.#expiry.promise]);
    } finally {
      for (const cancel of this.#timers) cancel();
    }
  }
}
