/**
 * Runs `work`, and returns its result with the most that `count` grew within one turn of the event loop.
 * @param count returns the number of operations so far
 */
export async function workPerTurn<Result>(
  count: () => number,
  work: () => Result | Promise<Result>,
): Promise<{ result: Result; most: number }> {
  let [most, last] = [0, count()];
  const note = (): void => {
    most = Math.max(most, count() - last);
    last = count();
  };
  let next = setImmediate(function watch() {
    note();
    next = setImmediate(watch);
  });
  const result = await Promise.try(work).finally(() => clearImmediate(next));
  note();
  return { result, most };
}
