/**
 * Runs a task at an interval, and skips a turn while the previous run is in progress.
 * @returns a stop function. It waits for the current run, so that the caller can then stop the servers that the task
 * uses. It rejects if a run has failed.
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
