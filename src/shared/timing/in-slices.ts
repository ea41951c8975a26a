import type { Clock } from "./clock.ts";

const SLICE = 200;

export function runInSlices<Item>(
  clock: Clock,
  items: readonly Item[],
  task: (item: Item) => void,
): void {
  for (const item of items.slice(0, SLICE)) task(item);
  const rest = items.slice(SLICE);
  if (rest.length > 0) clock.after(0, () => runInSlices(clock, rest, task));
}
