import { addAbortListener } from "node:events";

/**
 * Settles like `promise`, or rejects with the signal's reason when that comes first.
 * @param late receives a value that arrives after the abort, for example to release it.
 */
export async function abortable<T>(
  promise: Promise<T>,
  signal: AbortSignal | undefined,
  late?: (value: T) => void,
): Promise<T> {
  const aborted = Promise.withResolvers<never>();
  const listener = signal && addAbortListener(signal, () => aborted.reject(signal.reason));
  try {
    if (signal?.aborted) return await aborted.promise;
    return await Promise.race([promise, aborted.promise]);
  } catch (error) {
    promise.then(late, () => undefined);
    throw error;
  } finally {
    listener?.[Symbol.dispose]();
  }
}
