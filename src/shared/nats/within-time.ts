import { startPeerTimeout } from "../core/peer-timeout.ts";
import type { Clock } from "../timing/clock.ts";

export class TimedOutError extends Error {
  override readonly name = "TimedOutError";
}

/**
 * Settles like `work`, or rejects after `limitMs`. Promises of the `nats` client may never settle once the connection
 * is closed.
 * @throws TimedOutError
 */
export function withNatsTimeout<T>(
  work: Promise<T>,
  limitMs: number,
  clock: Clock,
  what: string,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = startPeerTimeout(clock, limitMs, () => {
      reject(new TimedOutError(`${what} took longer than ${limitMs} ms`));
    });
    work.then(resolve, reject).finally(cancel);
  });
}
