/**
 * Spreads long work over turns of the event loop, so that requests, heartbeats and changes are served in between. A slice
 * is a fixed amount of work instead of a time, so short work never yields, and a simulation is repeatable.
 */
import { setImmediate } from "node:timers/promises";
import type { Clock } from "./clock.ts";

/** The typical items in a slice. Such an item, like an instance as Eureka XML, takes at most 30 µs. */
const ITEMS_A_TURN = 500;

const SORTED_AT_ONCE = 4_000;

/** The tasks in a slice of `runInSlices`. Each writes to a connection. */
const TASKS_A_TURN = 200;

/** The text in a slice takes a few milliseconds. With smaller slices, a large page of a busy process would time out. */
const CHARACTERS_A_TURN = 256 * 1_024;

/** The cost of one item, relative to a typical item. */
type Cost<Item, Result> = number | ((item: Item, result: Result) => number);

/** Paces one long task. The state that it reads may change at each `await`. */
export class EventLoopPacer {
  #left = ITEMS_A_TURN;

  async each<Item, Result>(
    items: Iterable<Item>,
    task: (item: Item) => Result,
    cost: Cost<Item, Result> = 1,
  ): Promise<void> {
    for (const item of items) {
      const result = task(item);
      this.#left -= typeof cost === "number" ? cost : cost(item, result);
      if (this.#left > 0) continue;
      this.#left = ITEMS_A_TURN;
      await setImmediate();
    }
  }

  async map<Item, Result>(
    items: Iterable<Item>,
    convert: (item: Item) => Result,
    cost?: Cost<Item, Result>,
  ): Promise<Result[]> {
    const results: Result[] = [];
    const add = (item: Item): Result => {
      const result = convert(item);
      results.push(result);
      return result;
    };
    await this.each(items, add, cost);
    return results;
  }

  /** A sorted copy, by merge sort. */
  async sorted<Item>(
    items: readonly Item[],
    isBefore: (a: Item, b: Item) => boolean,
  ): Promise<Item[]> {
    if (items.length <= SORTED_AT_ONCE) return items.toSorted((a, b) => (isBefore(a, b) ? -1 : 1));
    const left = await this.sorted(items.slice(0, items.length >> 1), isBefore);
    const right = await this.sorted(items.slice(items.length >> 1), isBefore);
    const all: Item[] = [];
    let [i, j] = [0, 0];
    const takeNext = (): void => {
      const isLeft =
        j === right.length || (i < left.length && isBefore(left[i] as Item, right[j] as Item));
      all.push((isLeft ? left[i++] : right[j++]) as Item);
    };
    await this.each(items, takeNext, ITEMS_A_TURN / SORTED_AT_ONCE);
    return all;
  }
}

export interface TextSlice {
  readonly text: string;
  readonly isLast: boolean;
}

/** Joins a text's pieces into slices. A slice is made only when it is requested, and in a turn of its own. */
export async function* textInSlices(pieces: Iterable<string>): AsyncGenerator<TextSlice> {
  let text = "";
  for (const piece of pieces) {
    if (text.length >= CHARACTERS_A_TURN) {
      yield { text, isLast: false };
      text = "";
      await setImmediate();
    }
    text += piece;
  }
  yield { text, isLast: true };
}

/** For work that no caller awaits. The first slice runs at once, and the others on the clock's timers. */
export function runInSlices<Item>(
  clock: Clock,
  items: readonly Item[],
  task: (item: Item) => void,
): void {
  for (const item of items.slice(0, TASKS_A_TURN)) task(item);
  const rest = items.slice(TASKS_A_TURN);
  if (rest.length > 0) clock.after(0, () => runInSlices(clock, rest, task));
}
