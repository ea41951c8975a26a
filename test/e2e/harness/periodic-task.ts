/**
 * Runs a task at an interval, and skips a turn while the previous run is in progress.
 * @returns a stop function, which waits for the current run, and rejects if any run has failed
 */
export function startPeriodicTask(
  intervalMs: number,
  task: () => Promise<void>,
): () => Promise<void> {
  let current: Promise<void> | undefined;
  const timer = setInterval(() => {
    if (current !== undefined) return;
    current = task();
    current.then(
      () => {
        current = undefined;
      },
      () => clearInterval(timer),
    );
  }, intervalMs);
  return async () => {
    clearInterval(timer);
    await current;
  };
}
