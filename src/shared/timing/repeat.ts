import type { Clock } from "./clock.ts";

/** The first run is after one interval. @returns a function that stops the timer */
export function repeatEvery(clock: Clock, everyMs: number, task: () => void): () => void {
  let cancel: () => void;
  const next = (): void => {
    cancel = clock.after(everyMs, () => {
      next();
      task();
    });
  };
  next();
  return () => cancel();
}
