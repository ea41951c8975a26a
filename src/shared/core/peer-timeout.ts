const PARTS = 4;

/** After a pause, timers run before I/O. A short final timer lets the event loop read a waiting response first. */
const LAST_STEP_MS = 1;

/**
 * Divides a timeout into consecutive timers whose delays add up to `timeoutMs`. A pause of this process, however long,
 * consumes only one timer, so the peer keeps the rest of its time.
 * @param step counts from 0
 * @returns the delay of that step, or `undefined` when the peer has timed out
 */
export function timeoutStepMs(timeoutMs: number, step: number): number | undefined {
  const partMs = Math.floor((timeoutMs - LAST_STEP_MS) / PARTS);
  if (partMs < 1) return step === 0 ? timeoutMs : undefined;
  if (step === 0) return timeoutMs - LAST_STEP_MS - (PARTS - 1) * partMs;
  if (step < PARTS) return partMs;
  return step === PARTS ? LAST_STEP_MS : undefined;
}

interface Timers {
  after(delayMs: number, task: () => void): () => void;
}

/** Calls `expire` when a peer has had `timeoutMs` to respond. Returns a function that cancels the timeout. */
export function startPeerTimeout(
  timers: Timers,
  timeoutMs: number,
  expire: () => void,
): () => void {
  let cancel: (() => void) | undefined;
  let step = 0;
  const next = (): void => {
    const delayMs = timeoutStepMs(timeoutMs, step++);
    if (delayMs === undefined) expire();
    else cancel = timers.after(delayMs, next);
  };
  next();
  return () => cancel?.();
}
